#include "node/features/pubsub/subscription_start.h"

#include <algorithm>

#include "model/cluster/meta.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

SubscriptionStart::SubscriptionStart(Partitions& partitions, ConnId conn, Instant now)
    : partitions_(&partitions), conn_(conn) {
  start_rounds(now);
}

void SubscriptionStart::update(Instant now) {
  if (!has_all_partitions_ && is_reached(kMetaPartition)) {
    start_rounds(now);
    has_all_partitions_ = true;
  }
  is_reached_ = is_reached();
}

bool SubscriptionStart::is_reached(PartitionId id) const {
  const auto round = rounds_.find(id);
  if (round == rounds_.end()) {
    return has_all_partitions_;  // then it was created after the subscription
  }
  auto* partition = partitions_->find(id);
  return partition == nullptr || !partition->follows_log() ||
         partition->read_index().confirmed() >= round->second;
}

bool SubscriptionStart::is_reached() const {
  const auto has_reached = [this](auto round) { return is_reached(round.first); };
  return is_reached_ || (has_all_partitions_ && std::ranges::all_of(rounds_, has_reached));
}

bool SubscriptionStart::precedes(PartitionId id, Index index) const {
  const auto round = rounds_.find(id);
  return is_reached(id) || (round != rounds_.end() &&
                            partitions_->find(id)->read_index().ends_before(round->second, index));
}

bool SubscriptionStart::is_catching_up() const {
  return std::any_of(rounds_.begin(), rounds_.end(), [this](auto round) {
    const auto* partition = partitions_->find(round.first);
    return partition != nullptr && !is_reached(round.first) && partition->raft().leader();
  });
}

void SubscriptionStart::start_rounds(Instant now) {
  for (const auto& [id, partition] : *partitions_) {
    if (!rounds_.contains(id) && partition->follows_log()) {
      rounds_.emplace(id, partition->read_index().request(conn_, now));
    }
  }
}

}  // namespace kvorum::node
