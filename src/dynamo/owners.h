// The nodes of one partition, and what each of them is for in the present phase of a move
// (model/keyspaces/placement.h). Without a move, every set here is that of the replicas.
#pragma once

#include <vector>

#include "dynamo/core.h"

namespace kvorum::dynamo {

class Owners {
 public:
  using Set = std::vector<NodeId>;

  Owners() = default;
  explicit Owners(const PartitionConfig& config)
      : phase_(config.phase), replicas_(config.replicas), others_(config.others), all_(replicas_) {
    for (const NodeId node : others_) {
      if (!has_node(all_, node)) {
        all_.push_back(node);
      }
    }
  }

  // These store the partition, receive its writes and count for the stable cut.
  const Set& all() const { return all_; }
  // Those of them that have its data.
  const Set& readable() const { return phase_ == MovePhase::kCopy ? replicas_ : all_; }
  // These may make versions, by this placement or by the one before or after it.
  const Set& makers() const { return phase_ < MovePhase::kSync ? replicas_ : all_; }
  // These do by this one. A new replica may once have been an owner, and must not make a version
  // before it has its earlier ones back.
  const Set& coordinators() const { return replicas_; }
  bool stays(NodeId node) const {
    return has_node(replicas_, node) && (others_.empty() || has_node(others_, node));
  }

  bool is_joint() const { return phase_ == MovePhase::kJoint || phase_ == MovePhase::kSync; }
  // A request needs a quorum in each of one or two sets.
  template <class Test>
  bool every_quorum(const Test& test) const {
    return test(replicas_) && (!is_joint() || test(others_));
  }
  template <class Visit>
  void each_quorum(const Visit& visit) const {
    visit(replicas_);
    if (is_joint()) {
      visit(others_);
    }
  }
  bool in_a_quorum(NodeId node) const { return has_node(is_joint() ? all_ : replicas_, node); }
  std::size_t largest_quorum() const {
    return std::max(replicas_.size(), is_joint() ? others_.size() : 0);
  }

 private:
  MovePhase phase_ = MovePhase::kStable;
  Set replicas_;
  Set others_;
  Set all_;
};

}  // namespace kvorum::dynamo
