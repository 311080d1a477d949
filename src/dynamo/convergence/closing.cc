// Which replicas are closed in the whole cluster: they are gone, and their surviving writes have
// reached every replica of each partition. Tokens gain no entry for them (causal.cc).
//
// Of its own partitions a node knows that from their stable cuts. The replicas of the others report
// their open actors in the answer to a read without keys.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "dynamo/partitions.h"

namespace kvorum::dynamo {

void Partitions::count_actors(const Partition& partition, int sign) {
  for (const auto& [replica, closed] : partition.actors.counted()) {
    ActorCounts& counts = gone_[replica];
    (closed ? counts.closed : counts.open) += sign;
    if (counts.open == 0 && counts.closed == 0) {
      gone_.erase(replica);
    }
  }
}

// Sorted. A node that has left a partition is no actor there, and the move has copied all that was
// left of its earlier incarnations.
std::vector<ReplicaId> Partitions::find_gone() const {
  Context departed;
  Context open;
  for (const auto& item : partitions_) {
    const Partition& partition = item.second;
    open.merge(partition.actors.open());
    for (const auto& [replica, counter] : partition.stable.known().seen()) {
      const auto is_successor = [&, earlier = replica](ReplicaId other) {
        return other.node == earlier.node && other != earlier && partition.move.is_intact(other);
      };
      if (partition.has_left(replica.node) && std::ranges::any_of(self_.registered, is_successor)) {
        departed.add({replica, 1});
      }
    }
  }
  std::vector<ReplicaId> gone;
  for (const auto& [replica, counts] : gone_) {
    gone.push_back(replica);
  }
  for (const auto& [replica, counter] : departed.seen()) {
    if (open.of(replica) == 0 && !gone_.contains(replica)) {
      gone.push_back(replica);
    }
  }
  std::ranges::sort(gone);
  return gone;
}

// Adds what the replicas have reported to `open`, and asks those again whose report may change.
// Returns whether all that are up have a fresh report.
bool Partitions::collect_reports(Partition& partition, bool asks_all, Context& open) {
  bool is_complete = true;
  for (const NodeId node : partition.owners.all()) {
    if (node == self_.id.node || !partition.waits_for(node)) {
      continue;
    }
    const ActorReport& report = partition.reports[node];
    open.merge(report.open);
    if (!self_.peers.is_up(node)) {
      continue;
    }
    is_complete = is_complete && report.is_fresh;
    const auto is_open = [&](ReplicaId replica) { return report.open.of(replica) != 0; };
    if (asks_all || !report.is_fresh || std::ranges::any_of(surveyed_, is_open)) {
      self_.outbox.send(partition.make(MessageType::kRead, node));
    }
  }
  return is_complete;
}

void Partitions::survey() {
  const auto before = std::exchange(surveyed_, find_gone());
  const bool has_grown = !std::ranges::includes(before, surveyed_);
  // While one is open here, a hint may still bring its first write to another partition.
  const bool asks_all =
      std::ranges::any_of(gone_, [](const auto& item) { return item.second.open > 0; });
  Context open;
  bool is_complete = true;
  for (auto& [id, partition] : partitions_) {
    for (auto& [node, report] : partition.reports) {
      report.is_fresh = report.is_fresh && !has_grown;
    }
    if (!partition.mine && !surveyed_.empty() && !KVORUM_MUTANT(kCloseEverywhere)) {
      is_complete = collect_reports(partition, asks_all, open) && is_complete;
    }
  }
  closed_elsewhere_ = surveyed_;
  std::erase_if(closed_elsewhere_, [&](ReplicaId replica) {
    return open.of(replica) != 0 || (!is_complete && !self_.is_closed(replica));
  });
  const Options& options = self_.options;
  survey_at_ = self_.now.mono + (is_complete ? options.sync_idle_interval : options.sync_interval);
}

void Partitions::note_closed() {
  visit(self_.schedule.actors_changed, [this](Partition& partition) {
    count_actors(partition, -1);
    partition.actors.recount();
    count_actors(partition, 1);
    return false;
  });
  const auto is_surveyed = [this](const auto& item) {
    return std::ranges::binary_search(surveyed_, item.first);
  };
  if (survey_at_ <= self_.now.mono || !std::ranges::all_of(gone_, is_surveyed)) {
    survey();
  }
  self_.closed = closed_elsewhere_;
  std::erase_if(self_.closed, [this](ReplicaId replica) {
    const auto at = gone_.find(replica);
    return at != gone_.end() && at->second.open > 0;
  });
}

}  // namespace kvorum::dynamo
