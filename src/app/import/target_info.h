// What the target cluster can hold, and the checks that precede the first write.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "app/import/target.h"
#include "rdb/file_reader.h"

namespace kvorum::app::importer {

struct TargetInfo {
  std::set<std::uint64_t> databases;  // the ordered, numbered ones
  std::uint64_t max_value_bytes = 0;
  std::uint64_t evicted_keys = 0;  // before the import

  // Errors are kConfig, and say how to create it.
  Result<void> check_database(std::uint64_t database) const;
  // Why the key cannot be imported at all; empty if it can.
  std::string obstacle(const rdb::Key& key) const;
};

// Fails unless the target is a kvorum cluster of a version that has all data types.
Result<TargetInfo> inspect_target(Target& target);

// The target's count of evicted keys; 0 if it cannot be read.
std::uint64_t evicted_keys(Target& target);

// The parts of the target that an import writes to.
struct Scope {
  std::set<std::uint64_t> databases;
  bool functions = false;
};

Result<void> check_empty(Target& target, const Scope& scope);
Result<void> make_empty(Target& target, const Scope& scope);

}  // namespace kvorum::app::importer
