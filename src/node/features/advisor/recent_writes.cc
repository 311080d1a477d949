#include "node/features/advisor/recent_writes.h"

#include <utility>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void RecentWrites::tick(const Partitions& partitions, Instant now) {
  previous_ = std::exchange(latest_, {now, {}});
  for (const auto& [id, partition] : partitions) {
    latest_.last.emplace(id, partition->machine().last_version());
  }
}

bool RecentWrites::contains(PartitionId partition, Version version, Instant now) const {
  const auto& last = (now - latest_.at >= kWindow / 2 ? latest_ : previous_).last;
  const auto found = last.find(partition);
  return found == last.end() || version > found->second;
}

bool RecentWrites::is_older(PartitionId partition, Version version) const {
  const auto found = previous_.last.find(partition);
  return found != previous_.last.end() && version <= found->second;
}

}  // namespace kvorum::node
