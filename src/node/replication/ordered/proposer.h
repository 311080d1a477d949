// Batches this node's writes into runs and gets them into the log: it proposes them on the leader,
// and forwards and resends them elsewhere.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "model/cluster/forward.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/outbox.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/evaluator.h"
#include "node/replication/ordered/group_commit.h"
#include "node/replication/ordered/overlap.h"
#include "node/replication/ordered/raft_group.h"

namespace kvorum::node {

class Proposer {
 public:
  Proposer(Runtime& runtime, const VersionGate& version, RaftGroup& group, WorkMemory& memory,
           const Timer::Callback& on_timer)
      : runtime_(runtime),
        version_(version),
        group_(group),
        outbox_(runtime.client_id(), commit_->submitted()),
        next_run_(runtime.timers(), on_timer),
        resend_timer_(runtime.timers(), on_timer),
        delayed_resend_(runtime.timers(), on_timer),
        delay_(runtime.timers(), on_timer),
        delayed_(memory.forwarded()) {}

  Outbox& outbox() { return outbox_; }
  const Outbox& outbox() const { return outbox_; }
  // Before the first command, for a log that has seen this process's sequence numbers.
  void use_client(ClientId client) { outbox_ = Outbox(client, commit_->submitted()); }
  // For each partition of a keyspace in turn. The first call sets `shared`.
  void share_commits(std::shared_ptr<GroupCommit>& shared);

  // Takes another node's runs.
  void on_forward(const Forward& forward);
  // What was sent may be lost.
  void resend() { resend_ = true; }
  // The state machine has skipped a run, because an earlier one is missing.
  void on_refused();
  // A long message to or from the peer is in transit, so its silence does not mean loss.
  void on_transfer(NodeId peer, Now now);
  // The commands after `done_before` were applied in this iteration.
  void on_applied(std::uint64_t done_before, Now now);
  // For the outbox's last command, see GroupCommit::on_follow_up().
  void on_follow_up() { commit_->on_follow_up(); }
  // On the leader: proposes nothing for that much longer.
  void delay(Duration time);
  // The same for a moment, if there is anything to propose.
  void wait_for_disk();
  void tick(Now now);

  bool needs_drain() const;
  void drain(Evaluator& evaluator, Output& out, Now now);
  // Also after an iteration without a drain, in which commands may have arrived.
  void end_iteration(Instant now) {
    const auto next = next_start();
    next_run_.set(outbox_.has_open() && next > now ? next : Instant::max());
  }

 private:
  struct Forwarded {
    SharedBytes runs;
    NodeId from;
    bool needs_evaluation = false;
  };

  bool is_delayed() const;
  void follow_leader();
  Instant next_start() const;
  // Whether the open run waits for more commands.
  bool holds_back() const;
  void seal(Now now);
  // How long a resend may take to have its effect.
  Duration resend_interval() const;

  Runtime& runtime_;
  const VersionGate& version_;
  RaftGroup& group_;
  std::shared_ptr<GroupCommit> commit_ = std::make_shared<GroupCommit>();
  std::optional<Instant> round_;  // the start of the round that awaits its runs
  Outbox outbox_;
  Overlap overlap_;
  Timer next_run_;
  std::size_t unsent_runs_ = 0;  // at the back of the outbox, refused by Raft for now
  bool resend_ = false;
  Timer resend_timer_;
  Duration resend_wait_{};  // doubles with each resend that had no effect
  Instant resent_at_ = Instant::min();
  Timer delayed_resend_;  // after a refusal, until refused_through_ is applied
  std::uint64_t refused_through_ = 0;
  Timer delay_;
  std::vector<Forwarded> forwarded_;
  SharedTotal::Part delayed_;  // those of them that arrived during a delay
  NodeId sent_to_;
  Term sent_in_;
  Term led_in_;  // the last term with a known leader
};

}  // namespace kvorum::node
