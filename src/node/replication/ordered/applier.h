// Applies committed entries to the state machine, a limited amount in each iteration.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "base/mutant.h"
#include "kv/base/kept_reply.h"
#include "kv/machine/machine.h"
#include "model/entry.h"
#include "model/reply.h"
#include "node/base/options.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/marker_gate.h"
#include "node/replication/ordered/proposer.h"
#include "node/replication/ordered/reads/cold_fetcher.h"
#include "node/replication/ordered/series.h"
#include "node/replication/ordered/write_listener.h"

namespace kvorum::node {

class Applier final : private kv::Observer {
 public:
  // Returns whether applying may go on in this iteration.
  using OnApplied = std::function<bool(const Entry&)>;

  struct Deps {
    AppliedState& state;
    Proposer& proposer;
    ColdFetcher& cold;
    Worker& worker;
    LongReplies& long_replies;
    WriteListener& listener;
    Runtime& runtime;
    const MarkerGate& gate;
    KeyEvents& events;
  };

  explicit Applier(const Deps& deps) : deps_(deps) {}

  // Moves the entries to the backlog.
  void on_committed(std::vector<Entry>& entries);
  // Runs as a task of the worker.
  void apply(const OnApplied& on_applied);
  bool has_work() const {
    return !backlog_.empty() && !deps_.cold.blocks_apply() && !is_paused() &&
           !is_series_open(backlog_);
  }
  // The last entry after which the state is as it is now. An open series has changed nothing.
  Index readable_index() const {
    if (KVORUM_MUTANT(kSplitAppliesSeal) && next_seal()) {
      return backlog_.back().index;
    }
    return is_series_open(backlog_) ? backlog_.back().index : deps_.state.machine->applied();
  }
  // Whether the backlog has a series of this node's commands, or its beginning.
  bool has_own_series() const { return deps_.state.machine->applied() < own_series_; }
  // The backup marker that is to be applied next, if any.
  std::optional<BackupMarker> next_marker() const {
    return backlog_.empty() ? std::nullopt : BackupMarker::of(backlog_.front());
  }
  // The same for the seal of a split.
  std::optional<Seal> next_seal() const {
    return backlog_.empty() ? std::nullopt : Seal::of(backlog_.front());
  }
  Instant paused_until() const {
    return backlog_.empty() ? Instant::min()
                            : deps_.gate.closed_until(deps_.state.id, backlog_.front());
  }
  bool is_paused() const { return deps_.runtime.now().mono < paused_until(); }
  // Committed and not applied.
  std::deque<Entry>& backlog() { return backlog_; }
  bool has_backlog() const { return !backlog_.empty(); }
  // Whether this node's command with that number is in the backlog.
  bool is_committed(std::uint64_t seq) const;
  // Nothing is applied while a copy of this exists.
  std::shared_ptr<const void> hold() const { return hold_; }
  // The connection of this node whose write is being applied, if any.
  ConnId writer() const { return applying_; }
  // Reports the writes that the new state already contains.
  void on_state_replaced();
  // For receipts (WriteListener::Applied).
  void set_placed_voters(std::size_t voters) { placed_voters_ = voters; }
  // The partition is closing: nobody hears of the rest of the current entry.
  void detach() { detached_ = true; }

 private:
  // kv::Observer
  ReplyWriter& before(ClientId client, std::uint64_t seq, const Command& command) override;
  void after(ClientId client, std::uint64_t seq, LogPosition at, Version version) override;
  void refused(ClientId client, std::uint64_t) override;

  Outbox& outbox() { return deps_.proposer.outbox(); }
  // Passes over the parts at the front of the backlog that belong to a joined or discarded series.
  void pass_over_parts(const OnApplied& on_applied);
  void reply_ahead(std::uint64_t seq);
  // Takes the command out of the outbox, and notes who waits for it.
  void take_from_outbox(std::uint64_t seq);
  // Returns where that command's reply goes.
  ReplyWriter& begin_reply();
  void finish_reply(std::uint64_t seq, LogPosition at, Version version);
  // Returns the reply instead if it is long.
  Bytes write_recorded(std::uint64_t seq, Index index);

  Deps deps_;
  bool detached_ = false;
  std::deque<Entry> backlog_;
  Index own_series_;  // where this node's latest series begins
  std::size_t placed_voters_ = 0;
  Index last_index_;  // of the entry or the series that is being applied
  std::shared_ptr<const void> hold_ = std::make_shared<char>();
  std::vector<ConnId> missed_;
  ConnId applying_;  // whose write is taking effect
  // A short command writes straight to its connection, and may not be suspended meanwhile. The
  // reply of any other is recorded.
  std::optional<Fiber::NoYield> no_yield_;
  ByteView denials_;
  Bytes recorded_;
  kv::ReplyRecorder recorder_{recorded_};
  NoReply no_reply_;
};

}  // namespace kvorum::node
