// The Raft core of a partition together with its log clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>

#include "node/base/cluster/clock.h"
#include "node/base/cluster/log_clock.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/catch_up.h"
#include "node/replication/ordered/clock_keeper.h"
#include "raft/message.h"
#include "raft/raft.h"

namespace kvorum::node {

class RaftGroup {
 public:
  RaftGroup(const AppliedState& state, Runtime& runtime, const Membership& membership,
            ClusterClock& cluster_clock)
      : id_(state.id),
        state_(state),
        runtime_(runtime),
        membership_(membership),
        cluster_clock_(cluster_clock) {}
  // `load_chunk` is raft::Options::load_chunk.
  void open(raft::Restored restored, std::function<bool(const raft::SnapshotWrite&)> load_chunk,
            Now now);

  PartitionId id() const { return id_; }
  raft::Raft& raft() const { return *core_; }
  const LogClock& clock() const { return clock_; }
  void continue_clock(const LogClock& earlier) { clock_ = earlier; }
  // The time to pass to Raft: its wall clock is log time, with which a leader stamps entries.
  Now log_now(Now now);
  void advance_clock(Now now);
  // Logs a new ClockOffset if the system clocks have stepped.
  void propose_offset(const VersionGate& version, Now now);
  // After a step back, logs an empty entry for each idle minute. The estimate after an outage
  // depends on the last stamp, and could otherwise lose all the idle time.
  void refresh_stamp(Now now);
  // The latest that the leader's log clock can read now. A follower's copy lags behind it.
  WallMs latest_time(Instant now) const;
  // The longest round trip to a voter, without load.
  Duration distance() const;

  // Takes the leader's log time and commit index from a message.
  void observe(const raft::Message& message, Now now);
  void send(Output& out, raft::Message&& message, Now now) const;
  // Collects Raft's effects.
  void drain(raft::Output& effects, Now now);
  // Whether other nodes have kept asking for votes while this node hears the leader. A single
  // request means only that its sender was slow, or has just started.
  bool others_miss_leader(const raft::Output& effects, Now now);

  // Since the start of this node.
  std::uint64_t elections() const { return elections_; }
  // A recovery can discard entries that the leader of an earlier term had committed.
  Index known_commit() const {
    return std::max(heard_term_ == core_->term() ? heard_commit_ : Index(), core_->commit());
  }
  bool is_catching_up() const { return catch_up_.is_behind(); }

 private:
  PartitionId id_;
  const AppliedState& state_;
  Runtime& runtime_;
  const Membership& membership_;
  ClusterClock& cluster_clock_;
  std::unique_ptr<raft::Raft> core_;
  LogClock clock_;
  ClockKeeper keeper_;  // of the current leadership
  Index offset_index_;  // of the last offset that it has proposed
  std::uint64_t elections_ = 0;
  Term led_term_;  // the last term with a known leader
  Term heard_term_;
  Index heard_commit_;  // from the leader of that term
  CatchUp catch_up_;
  Instant complain_at_ = Instant::min();  // about a false leader, at the earliest
  Instant unled_since_;                   // first and last of the vote requests in a row
  Instant unled_at_ = Instant::min();
};

}  // namespace kvorum::node
