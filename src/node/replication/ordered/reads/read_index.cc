#include "node/replication/ordered/reads/read_index.h"

#include <algorithm>

#include "base/mutant.h"

namespace kvorum::node {

std::uint64_t ReadIndex::request(ConnId conn, Instant now, Duration bound) {
  const auto join = [conn](auto& waiting) {
    if (waiting.conns.empty() || waiting.conns.back() != conn) {  // one wake-up serves a pipeline
      waiting.conns.push_back(conn);
    }
    return waiting.tag;
  };
  if (bound > Duration()) {
    for (auto& waiting : waiting_) {
      if (now - waiting.asked < bound) {
        return join(waiting);
      }
    }
  }
  if (!barrier_open_) {
    waiting_.push_back({next_tag_++, now, std::nullopt, {}});
    barrier_open_ = true;
  }
  return join(waiting_.back());
}

bool ReadIndex::is_within(Duration bound, Instant now) {
  const auto age = now - confirmed_as_of_;
  if (confirmed_ == 0 || (age >= bound && !KVORUM_MUTANT(kStaleBounded))) {
    return false;
  }
  if (2 * age >= bound && waiting_.empty()) {
    request(ConnId(), now);
  }
  return true;
}

bool ReadIndex::ends_before(std::uint64_t round, Index index) const {
  return std::ranges::any_of(waiting_, [&](const Round& one) {
    return one.tag >= round && one.index && *one.index < index;
  });
}

void ReadIndex::on_applied(Index applied_index) {
  std::erase_if(index_waiters_, [&](const IndexWaiter& waiter) {
    const bool reached = waiter.index <= applied_index;
    if (reached) {
      runtime_.wake(waiter.conn);
    }
    return reached;
  });
}

void ReadIndex::start_rounds(RaftGroup& group, Now now) {
  if (is_round_due()) {
    barrier_open_ = false;
    last_started_ = waiting_.back().tag;
    is_answered_ = false;
    overlap_.on_started(last_started_, now.mono, group.distance());
  } else if (!must_retry_ || !group.raft().leader()) {
    return;
  }
  must_retry_ = false;
  if (accepts_lease(last_started_)) {
    group.raft().lease_barrier(last_started_, group.log_now(now));
  } else {
    group.raft().read_barrier(last_started_, group.log_now(now));
  }
}

// A round that was repeated can get several answers. All are valid, and the lowest is applied
// first.
void ReadIndex::on_answer(const raft::ReadReady& read) {
  const auto round = std::ranges::find(waiting_, read.tag, &Round::tag);
  if (round != waiting_.end() && (!round->index || read.index < *round->index)) {
    round->index = read.index;
    round->by_lease = read.by_lease;
  }
  if (read.tag == last_started_) {
    is_answered_ = true;
    must_retry_ = false;
  }
}

void ReadIndex::note_answers(const raft::Output& effects) {
  for (const auto& read : effects.reads) {
    on_answer(read);
  }
}

void ReadIndex::finish_rounds(const raft::Output& effects, Index applied_index) {
  if (waiting_.empty()) {
    return;
  }
  note_answers(effects);
  for (const auto tag : effects.failed_reads) {
    must_retry_ = must_retry_ || (tag == last_started_ && !is_answered_);
  }
  // A later barrier's confirmation holds for the earlier ones too: it began after they did. So only
  // the last one is repeated.
  std::size_t ready = 0;
  for (std::size_t i = 0; i < waiting_.size(); ++i) {
    const bool applied =
        waiting_[i].index && (*waiting_[i].index <= applied_index || KVORUM_MUTANT(kReadUnapplied));
    if (applied) {
      ready = i + 1;
    }
  }
  if (ready > 0) {
    overlap_.on_finished(waiting_[ready - 1].tag, runtime_.now().mono);
  }
  for (; ready > 0; --ready) {
    confirmed_ = waiting_.front().tag;
    confirmed_by_lease_ = waiting_.front().by_lease;
    confirmed_as_of_ = waiting_.front().asked;
    for (const auto conn : waiting_.front().conns) {
      runtime_.wake(conn);
    }
    waiting_.pop_front();
  }
}

}  // namespace kvorum::node
