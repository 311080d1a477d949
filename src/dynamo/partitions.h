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
  void erase(PartitionId id) {
    by_id_.erase(id);
    partitions_.erase(id);
  }
  auto begin() { return partitions_.begin(); }
  auto end() { return partitions_.end(); }
  auto begin() const { return partitions_.begin(); }
  auto end() const { return partitions_.end(); }

  // cover.cc
  void keep_covers(ReplicaId origin);
  void end_chain(NodeId from);
  void follow(const Message& message);
  // causal.cc
  void note_closed();
  void note_read(const Row& row, bool causal, WallMs now, Token& token) const;
  // cut.cc
  void scan();

 private:
  bool is_closed(ReplicaId replica) const;
  bool is_everywhere(const Context::Seen& seen) const;

  Self& self_;
  std::map<PartitionId, Partition> partitions_;
  boost::unordered_flat_map<PartitionId, Partition*> by_id_;  // the same, for find()
  std::vector<ReplicaId> closed_;                             // some twice
};

}  // namespace kvorum::dynamo
