// What the target cluster can hold, and the checks that precede the first write.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "importer/database_map.h"
#include "importer/source/slots.h"
#include "importer/target/target.h"
#include "psync/console.h"
#include "rdb/file_reader.h"

namespace kvorum::app::importer {

// The parts of the target that an import writes to.
struct Scope {
  std::set<std::uint64_t> databases = {};
  bool functions = false;
};

// Within this time, all nodes learn the size of a partition that they lack.
inline constexpr Duration kReportDelay = 1200ms;

using EvictedKeys = std::map<std::string, std::uint64_t>;  // by keyspace

struct TargetInfo {
  // The numbered or mapped ones that the import can write to.
  std::set<std::uint64_t> databases;
  std::set<std::uint64_t> merging;                 // the leaderless ones among them
  std::set<std::uint64_t> strings_only;            // of those, without conflict=merge
  std::map<std::uint64_t, std::string> keyspaces;  // the names of all, by number
  std::set<std::uint64_t> placed;
  std::set<std::uint64_t> importing;  // the keyspaces that another import has marked
  bool supports_marks = false;
  std::set<std::uint64_t> claimed;  // the only databases in which this import writes or deletes
  std::set<std::uint64_t> marked;   // those whose mark it has to clear
  DatabaseMap mapping;
  std::uint64_t max_value_bytes = 0;
  std::uint64_t max_string_bytes = 0;  // that SETRANGE can reach
  EvictedKeys evicted_keys;            // before the import

  // Keeps only the destination of this database of the source.
  void restrict_to(std::uint64_t source_database);
  // Whether the databases exist, or with `may_create` can be created. Errors are kConfig.
  Result<void> check_databases(const std::set<std::uint64_t>& numbers, bool may_create) const;
  // Why the key cannot be imported at all; empty if it can.
  std::string obstacle(const rdb::Key& key) const;
};

// Fails unless the target is a kvorum cluster of a version that has all data types.
// `destinations` has the target's database number or keyspace name for databases of the source.
// Only with `any_leaderless` may one of them be leaderless without conflict=merge.
Result<TargetInfo> inspect_target(Target& target,
                                  const std::map<std::uint64_t, std::string>& destinations,
                                  bool any_leaderless);
// Creates those that the target lacks.
Result<void> create_databases(Target& target, TargetInfo& info,
                              const std::set<std::uint64_t>& numbers, Console& console);

// The keys evicted from these databases since inspect_target(); 0 if that cannot be read.
std::uint64_t count_evictions(Target& target, const TargetInfo& info,
                              const std::set<std::uint64_t>& databases);

Result<std::uint64_t> read_command_memory(Target& target);

// `remedy` ends the error message.
Result<void> check_empty(Target& target, const Scope& scope, ByteView remedy);
// Keeps the keys of other slots.
Result<void> make_empty(Target& target, const Scope& scope, const Slots& slots = all_slots());
// Scans the databases, and deletes the keys that match, except change feeds.
Result<void> delete_keys(Target& target, const std::set<std::uint64_t>& databases,
                         const std::function<bool(std::uint64_t database, ByteView key)>& matches);

}  // namespace kvorum::app::importer
