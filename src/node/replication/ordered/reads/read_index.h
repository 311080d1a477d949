// The reads that wait for a ReadIndex round or for an applied index. All reads that arrive until
// the next round may start (overlap.h) share it.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "node/base/options.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/overlap.h"
#include "node/replication/ordered/raft_group.h"
#include "raft/raft.h"

namespace kvorum::node {

class ReadIndex {
 public:
  // What may confirm a round. A partition has one ReadIndex for each, so that no linearizable read
  // shares a round that depends on clocks.
  enum class Confirmation : std::uint8_t { kMajority, kLeaseOrMajority };

  ReadIndex(Runtime& runtime, Confirmation confirmation, const Timer::Callback& on_timer)
      : runtime_(runtime),
        next_tag_(confirmation == Confirmation::kMajority ? 1 : kFirstLeaseTag),
        next_round_(runtime.timers(), on_timer) {}

  // Joins the next round, or one that began less than `bound` ago, and returns its number. The
  // connection is woken when confirmed() reaches that.
  std::uint64_t request(ConnId conn, Instant now, Duration bound = Duration());
  // Whether the applied state has every write acknowledged more than `bound` ago. Starts a round at
  // half that age, so that steady readers never wait.
  bool is_within(Duration bound, Instant now);
  std::uint64_t confirmed() const { return confirmed_; }
  // Whether the leader has answered this unconfirmed round, or a later one, with a lower index.
  bool ends_before(std::uint64_t round, Index index) const;
  bool is_confirmed_by_lease() const { return confirmed_by_lease_; }
  // The applied state has every write acknowledged before this time.
  Instant confirmed_as_of() const { return confirmed_as_of_; }

  void wait_applied(Index index, ConnId conn) { index_waiters_.push_back({index, conn}); }
  void on_applied(Index applied_index);

  bool has_rounds() const { return !waiting_.empty(); }
  bool is_round_due() const {
    return barrier_open_ && runtime_.now().mono >= overlap_.next_start();
  }
  void start_rounds(RaftGroup& group, Now now);
  // For ends_before(), before the entries that came with these answers are applied.
  void note_answers(const raft::Output& effects);
  // Takes Raft's results, and wakes the reads whose index is applied.
  void finish_rounds(const raft::Output& effects, Index applied_index);
  void end_iteration() {
    next_round_.set(barrier_open_ && !is_round_due() ? overlap_.next_start() : Instant::max());
  }

 private:
  // The two kinds of rounds share Raft's tags.
  static constexpr std::uint64_t kFirstLeaseTag = std::uint64_t{1} << 63;

  struct Round {
    std::uint64_t tag;
    Instant asked;               // by the first reader
    std::optional<Index> index;  // once Raft has confirmed it
    std::vector<ConnId> conns;
    bool by_lease = false;
  };
  struct IndexWaiter {
    Index index;
    ConnId conn;
  };

  static bool accepts_lease(std::uint64_t tag) { return tag >= kFirstLeaseTag; }

  void on_answer(const raft::ReadReady& read);

  Runtime& runtime_;
  std::uint64_t next_tag_;
  std::uint64_t confirmed_ = 0;
  bool confirmed_by_lease_ = false;
  Instant confirmed_as_of_;
  bool barrier_open_ = false;  // the last round has not started, and still takes readers
  std::deque<Round> waiting_;
  std::uint64_t last_started_ = 0;
  bool is_answered_ = true;  // that round
  bool must_retry_ = false;
  Overlap overlap_;
  Timer next_round_;
  std::vector<IndexWaiter> index_waiters_;
};

}  // namespace kvorum::node
