// The origin's side of a blocking call that pops only with its confirmation, and that can therefore
// move between hosts (docs/internals/forwarding.md, Blocking commands).
#pragma once

#include <utility>

#include "node/base/runtime.h"
#include "node/features/forwarding/lane.h"

namespace kvorum::node {

// Exists while the call is open, and maintains LaneCall::may_pop.
class RemoteWait {
 public:
  RemoteWait(const Runtime& runtime, Session& connection, LaneCall& call, Duration blocked_before);

  Duration age() const { return runtime_.now().mono - arrived_; }
  // Whether no host has served the call within the request timeout.
  bool is_overdue() const { return !is_served_ && runtime_.now().mono >= deadline_; }

  // Sets the flags of the call, which is about to be sent.
  void on_send();
  // For a record with is_notice() in the call's result. Returns false if it is malformed.
  bool on_notice();
  // Returns whether a confirmation has to be sent now.
  bool take_confirmation();
  // Whether the host's last record says that a confirmed pop may still take effect.
  bool is_outcome_unknown() const;
  // For the host's last record. Returns whether another host should get the call instead.
  bool on_answered();
  // Returns whether the call moves to this host now. It does not return to one that it has left.
  bool try_follow(NodeId host) { return !call_.may_pop && std::exchange(followed_, host) != host; }
  // The call has left its host without an effect.
  void on_moved();

 private:
  bool adopt_command(ByteView resolved);
  Instant request_deadline() const;

  const Runtime& runtime_;
  Session& connection_;
  LaneCall& call_;
  Instant arrived_;
  Instant deadline_;
  NodeId followed_;
  bool confirms_on_arrival_;
  bool is_served_ = false;  // its present host has reached the leader for it
  bool is_granted_ = false;
};

}  // namespace kvorum::node
