#include "node/ordered/read_index.h"

#include <utility>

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
  const auto start = [&](std::uint64_t tag) {
    if (accepts_lease(tag)) {
      group.raft().lease_barrier(tag, group.log_now(now));
    } else {
      group.raft().read_barrier(tag, group.log_now(now));
    }
  };
  if (group.raft().leader()) {
    for (const auto tag : std::exchange(retry_tags_, {})) {
      start(tag);
    }
  }
  if (is_round_due()) {
    barrier_open_ = false;
    start(waiting_.back().tag);
  }
}

void ReadIndex::finish_rounds(const raft::Output& effects, Index applied_index) {
  for (const auto& read : effects.reads) {
    for (auto& waiting : waiting_) {
      if (waiting.tag == read.tag) {
        waiting.index = read.index;
        waiting.by_lease = read.by_lease;
      }
    }
  }
  for (const auto tag : effects.failed_reads) {
    if (accepts_lease(tag) == accepts_lease(next_tag_)) {
      retry_tags_.push_back(tag);
    }
  }
  // A later barrier's confirmation holds for the earlier ones too: it began after they did.
  std::size_t ready = 0;
  for (std::size_t i = 0; i < waiting_.size(); ++i) {
    const bool applied =
        waiting_[i].index && (*waiting_[i].index <= applied_index || KVORUM_MUTANT(kReadUnapplied));
    if (applied) {
      ready = i + 1;
    }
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
