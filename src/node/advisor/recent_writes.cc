#include "node/advisor/recent_writes.h"

#include <utility>

#include "node/ordered/partition.h"

namespace kvorum::node {

void RecentWrites::tick(const Partitions& partitions, Instant now) {
  previous_ = std::exchange(latest_, {now, {}});
  for (const auto& [id, partition] : partitions) {
    latest_.applied.emplace(id, partition->machine().applied());
  }
}

bool RecentWrites::contains(PartitionId partition, Version version, Instant now) const {
  const auto& applied = (now - latest_.at >= kWindow / 2 ? latest_ : previous_).applied;
  const auto found = applied.find(partition);
  return found == applied.end() || version.index() > found->second;
}

bool RecentWrites::is_older(PartitionId partition, Version version) const {
  const auto found = previous_.applied.find(partition);
  return found != previous_.applied.end() && version.index() <= found->second;
}

}  // namespace kvorum::node
