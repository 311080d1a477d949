// The partitions of this node, and what takes a look at all of them.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <map>
#include <utility>
#include <vector>

#include "dynamo/partition.h"

namespace kvorum::dynamo {

class Partitions {
 public:
  explicit Partitions(Self& self) : self_(self) {}

  Partition* find(PartitionId id) const {
    const auto at = by_id_.find(id);
    return at == by_id_.end() ? nullptr : at->second;
  }
  std::pair<Partition*, bool> add(PartitionId id) {  // true: it was not there
    const auto [at, added] = partitions_.try_emplace(id, self_);
    by_id_[id] = &at->second;
    return {&at->second, added};
  }
  void erase(Partition& partition) {
    const PartitionId id = partition.config.id;
    partition.scan.cancel();
    count_actors(partition, -1);
    by_id_.erase(id);
    partitions_.erase(id);
  }
  const std::map<PartitionId, Partition>& all() const { return partitions_; }
  // For rare events that concern every partition.
  auto begin() {
    self_.stats.visits += partitions_.size();
    return partitions_.begin();
  }
  auto end() { return partitions_.end(); }
  // Calls `work` for the listed partitions in ascending order, and removes those for which it
  // returns false. It must add none to this list.
  template <class Work>
  void visit(PartitionList& list, const Work& work) {
    list.sort([](const Partition& a, const Partition& b) { return a.config.id < b.config.id; });
    list.retain([&](Partition& partition) {
      ++self_.stats.visits;
      return work(partition);
    });
  }

  // cover.cc
  void keep_covers(ReplicaId origin);
  void end_chain(NodeId from);
  void follow(const Message& message);
  // closing.cc
  void note_closed();
  // causal.cc
  void note_read(const Row& row, bool causal, WallMs now, Token& token) const;
  // garbage_scan.cc
  // Returns the mergeable records that need a write of garbage collection.
  std::vector<std::pair<PartitionId, Bytes>> scan();

 private:
  struct ActorCounts {  // of the partitions in which a replica is gone
    int open = 0;
    int closed = 0;
  };

  void count_actors(const Partition& partition, int sign);
  std::vector<ReplicaId> find_gone() const;
  void survey();
  bool collect_reports(Partition& partition, bool asks_all, Context& open);
  bool is_everywhere(const Context::Seen& seen) const;

  Self& self_;
  std::map<PartitionId, Partition> partitions_;
  boost::unordered_flat_map<PartitionId, Partition*> by_id_;  // the same, for find()
  std::map<ReplicaId, ActorCounts> gone_;
  std::vector<ReplicaId> surveyed_;          // find_gone(), as of the last survey()
  std::vector<ReplicaId> closed_elsewhere_;  // those of them that no report lists
  Instant survey_at_;
};

}  // namespace kvorum::dynamo
