// The leader's way from runs to log entries. A run with evaluated commands waits until the whole
// log is applied, is evaluated, and is proposed as its effects; later runs wait behind it. They
// also wait while a long run or result is proposed as a series.
#pragma once

#include <vector>

#include "kv/machine/evaluation/batch.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/long_replies.h"
#include "node/replication/ordered/raft_group.h"
#include "node/replication/ordered/series.h"
#include "node/replication/ordered/worker.h"

namespace kvorum::node {

class Evaluator {
 public:
  static constexpr std::size_t kMaxQueuedBytes = std::size_t{64} << 20;

  Evaluator(Runtime& runtime, AppliedState& state, RaftGroup& group, Worker& worker,
            Timer::Callback on_timer)
      : runtime_(runtime),
        state_(state),
        group_(group),
        worker_(worker),
        long_replies_(worker.memory().replies(), long_reply_limit(runtime.options().memory_budget)),
        forwarded_(worker.memory().forwarded()),
        memory_(worker.memory(), WorkMemory::Kind::kScript, on_timer),
        retry_(runtime.timers(), std::move(on_timer)) {}

  // Proposes the run, or queues it. False: it was not taken, and has to be submitted again.
  bool submit(SharedBytes run, NodeId from, bool needs_evaluation, Now now);
  // An entry proposed now would void the evaluation or the series in progress.
  bool is_evaluating() const { return batch_.has_value() || series_.has_value(); }
  // Whether such an entry may be proposed anyway. The same work is interrupted only a few times,
  // or it might never finish.
  bool may_interrupt() const { return interruptions_ < kMaxInterruptions; }
  // Ends the work in progress early, after such an entry. Its commands stay in the queue.
  void interrupt();
  bool has_queue() const { return !queue_.empty(); }
  // Whether the first run has a script that was denied memory, and waits for its turn.
  bool waits_for_memory() const { return memory_.waits(); }
  LongReplies& long_replies() { return long_replies_; }

  // A quarantined replica begins nothing, but it finishes its series.
  bool needs_drain(bool quarantined) const {
    return has_queue() && (series_ ? may_continue_series() : !quarantined && may_start());
  }
  void drain(bool quarantined, Output& out, Now now);

 private:
  static constexpr int kMaxInterruptions = 2;

  struct Queued {
    SharedBytes run;
    NodeId from;
    bool needs_evaluation = false;
    ClientId client;
    std::uint64_t first_seq = 0;
  };

  // Drops the queue and the evaluation of a term that has ended; the senders resend.
  void follow_term();
  void abandon_batch();
  bool has_room(NodeId from) const;
  void release(const Queued& queued);
  // Whether only memory could be missing.
  bool is_ready() const;
  bool has_waited_in_vain() const;
  bool may_start() const;
  void start(Now now);
  void propose_results(Output& out, Now now);
  void propose_replayable(Now now);
  bool propose(EntryType type, SharedBytes payload, NodeId from, Now log_now);
  // `may_be_plain`: it was not evaluated.
  bool needs_series(ByteView run, bool may_be_plain) const;
  // For the first run in the queue.
  void begin_series(SharedBytes payload, WallMs stamp, bool completes_run);
  bool may_continue_series() const { return !retry_.is_set() && series_->has_work(group_.raft()); }
  void continue_series(Now now);
  void send_long_replies(kv::EvaluatedRun& result, Index index, NodeId to, Output& out);
  void dequeue(std::size_t count);

  Runtime& runtime_;
  AppliedState& state_;
  RaftGroup& group_;
  Worker& worker_;
  LongReplies long_replies_;
  Term term_;  // in which this node leads; 0 if it does not
  std::vector<Queued> queue_;
  std::size_t queued_bytes_ = 0;
  SharedTotal::Part forwarded_;  // this node's own runs count in its outbox
  WorkMemory::Item memory_;
  std::size_t needed_bytes_ = 0;  // to reserve for the next evaluation
  Timer retry_;                   // after Raft has refused an entry
  bool expiry_proposed_ = false;  // for the next batch
  int interruptions_ = 0;         // since the last result was proposed whole

  std::optional<kv::EvaluationBatch> batch_;  // of the first runs in the queue
  Term batch_term_;
  std::optional<Instant> backlog_since_;  // when the last batch was proposed, if it left runs
  std::optional<std::vector<kv::EvaluatedRun>> results_;

  std::optional<SeriesWriter> series_;  // of the first run in the queue
  bool series_completes_run_ = false;
};

}  // namespace kvorum::node
