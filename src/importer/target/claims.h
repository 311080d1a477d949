// The databases that an import takes over. While their deadlines are postponed, a mark in the
// target's keyspace table closes them to other clients.
#pragma once

#include <cstdint>
#include <set>

#include "importer/target/target_info.h"

namespace kvorum::app::importer {

// Does nothing in a cluster whose version has no marks. The databases must exist.
Result<void> mark_databases(Target& target, TargetInfo& info,
                            const std::set<std::uint64_t>& numbers);
// Clears the marks in `info.marked`. The TTLs of those databases must be active.
Result<void> unmark_databases(Target& target, TargetInfo& info);
// For databases that the source begins to use during the import: creates, marks and claims those
// that are not claimed yet. Fails if one has keys. It may select another database.
Result<void> claim_databases(Target& target, TargetInfo& info,
                             const std::set<std::uint64_t>& numbers, Console& console);
// Names everything that it will delete, and then deletes it.
Result<void> replace_contents(Target& target, const TargetInfo& info, const Scope& scope,
                              Console& console);

}  // namespace kvorum::app::importer
