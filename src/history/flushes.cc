#include "history/flushes.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "history/entries.h"

namespace kvorum::history {
namespace {

// A part can wait for an election, or behind a long write.
constexpr std::int64_t kMaxFlushSpreadMs = 30'000;

// Returns the earliest part of each flush of a keyspace.
std::vector<FlushPart> earliest_parts(const std::vector<FlushPart>& sorted) {
  struct Latest {
    WallMs time;
    std::set<PartitionId> partitions;
  };
  std::map<PartitionId, Latest> of_keyspace;
  std::vector<FlushPart> earliest;
  for (const auto& part : sorted) {
    auto& latest = of_keyspace[part.keyspace->first_partition];
    if (latest.partitions.empty() || part.time - latest.time > kMaxFlushSpreadMs ||
        !latest.partitions.insert(part.partition).second) {
      latest = {part.time, {part.partition}};
      earliest.push_back(part);
    }
  }
  return earliest;
}

bool begins_with_all_databases(std::span<const FlushPart> flushes) {
  const auto& first = flushes.front();
  std::set<KeyspaceId> databases;
  for (const auto& flush : flushes.first(std::min(first.databases, flushes.size()))) {
    if (flush.keyspace->is_database() && flush.time - first.time <= kMaxFlushSpreadMs) {
      databases.insert(flush.keyspace->id);
    }
  }
  return first.databases > 1 && databases.size() == first.databases;
}

}  // namespace

bool may_flush(const Entry& entry) {
  return any_run(entry, [](const RunHead&, ByteView commands) {
    return any_encoded_command(commands, [](const Command& command) {
      return kv::any_command(command, [](const Command& one) { return one.op == Op::kFlush; });
    });
  });
}

std::vector<Flush> join_flush_parts(std::vector<FlushPart> parts) {
  std::ranges::stable_sort(parts, {}, &FlushPart::time);
  const auto earliest = earliest_parts(parts);
  std::vector<Flush> flushes;
  for (std::span rest(earliest); !rest.empty();) {
    const auto& first = rest.front();
    const bool is_all = begins_with_all_databases(rest);
    flushes.push_back({first.time, is_all ? nullptr : first.keyspace});
    rest = rest.subspan(is_all ? first.databases : 1);
  }
  return flushes;
}

}  // namespace kvorum::history
