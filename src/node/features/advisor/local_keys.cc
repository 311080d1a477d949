#include "node/features/advisor/local_keys.h"

#include <algorithm>
#include <chrono>

#include "dynamo/records/table.h"
#include "node/replication/leaderless/leaderless_reply.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

std::optional<LocalKeys::State> LocalKeys::state(const Place& place, ByteView key) const {
  if (!place.is_leaderless) {
    const auto* partition = partitions_.find(place.partition);
    if (partition == nullptr || partition->machine().is_locked()) {
      return std::nullopt;
    }
    return State{partition->machine().version_of(key), {}, 0};
  }
  const auto& core = leaderless_.replica.core();
  if (!core.has_data(place.partition)) {
    return std::nullopt;
  }
  const auto* record = core.table(place.partition)->find(key);
  const auto live = record == nullptr ? Live() : look(*record, cluster_.clock.now().wall);
  if (place.merges && live.count > 0) {
    return State{{}, {}, live.count, core.table(place.partition)->print(key)};
  }
  return State{{}, live.newest == nullptr ? Dot{} : live.newest->dot, live.count};
}

Duration LocalKeys::age_of_last_write(PartitionId partition, ByteView key) const {
  const auto* table = leaderless_.replica.core().table(partition);
  const auto* record = table == nullptr ? nullptr : table->find(key);
  if (record == nullptr || record->siblings.empty()) {
    return {};
  }
  WallMs written;
  for (const auto& sibling : record->siblings) {
    written = std::max(written, sibling.stamp.wall());
  }
  constexpr std::int64_t kMaxAgeMs = std::int64_t{365} * 24 * 3600 * 1000;
  return std::chrono::milliseconds(
      std::clamp<std::int64_t>(cluster_.clock.now().wall - written, 0, kMaxAgeMs));
}

}  // namespace kvorum::node
