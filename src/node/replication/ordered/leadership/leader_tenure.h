// What the leader balancer remembers of one group: how long its term has lasted, whether it is
// pinned here, and which voters have failed to take or to keep the leadership.
#pragma once

#include <functional>
#include <map>

#include "node/replication/ordered/leadership/leader_choice.h"

namespace kvorum::node {

class LeaderTenure {
 public:
  // Once a second. `leader` is 0 if none is known. `was_displaced` gets the former leader.
  void observe(Term term, NodeId leader, Instant now,
               const std::function<bool(NodeId)>& was_displaced);
  // The transfer has failed unless the target leads by the deadline, and for a while after it.
  void on_transfer(NodeId target, Instant deadline);
  void pin_through(Term term) { pinned_through_ = term; }

  bool is_pinned() const { return term_ <= pinned_through_; }
  Eligibility eligibility(NodeId node, Instant now) const;

 private:
  Term term_;
  Instant since_;
  Term pinned_through_;
  NodeId leader_;  // the last known one
  NodeId target_;  // of this node's last transfer, until its outcome is known
  Instant deadline_;
  std::map<NodeId, LeaderBackoff> backoffs_;
};

}  // namespace kvorum::node
