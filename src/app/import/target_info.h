// What the target cluster can hold, and the checks that precede the first write.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "app/import/slots.h"
#include "app/import/target.h"
#include "rdb/file_reader.h"

namespace kvorum::app::importer {

// The parts of the target that an import writes to.
struct Scope {
  std::set<std::uint64_t> databases = {};
  bool functions = false;
};

struct TargetInfo {
  std::set<std::uint64_t> databases;  // the numbered ones that are ordered or have conflict=merge
  std::set<std::uint64_t> merging;    // the latter
  std::uint64_t max_value_bytes = 0;
  std::uint64_t max_string_bytes = 0;  // that SETRANGE can reach
  std::uint64_t evicted_keys = 0;      // before the import
  bool has_xnack = false;

  // Errors are kConfig, and say how to create it.
  Result<void> check_database(std::uint64_t database) const;
  Result<void> check_scope(const Scope& scope) const;
  // Why the key cannot be imported at all; empty if it can.
  std::string obstacle(const rdb::Key& key) const;
};

// Fails unless the target is a kvorum cluster of a version that has all data types.
Result<TargetInfo> inspect_target(Target& target);

// The target's count of evicted keys; 0 if it cannot be read.
std::uint64_t evicted_keys(Target& target);

Result<void> check_empty(Target& target, const Scope& scope);
// Keeps the keys of other slots.
Result<void> make_empty(Target& target, const Scope& scope, const Slots& slots = all_slots());
// Scans the databases, and deletes the keys that match.
Result<void> delete_keys(Target& target, const std::set<std::uint64_t>& databases,
                         const std::function<bool(std::uint64_t database, ByteView key)>& matches);

}  // namespace kvorum::app::importer
