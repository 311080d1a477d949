// Whether a follower is so far behind its leader that requests through it would have to wait long.
// It goes by the log and not by what is applied, because a long command delays all replicas alike.
#pragma once

#include <algorithm>

#include "base/ids.h"
#include "base/time.h"

namespace kvorum::node {

class CatchUp {
 public:
  static constexpr Duration kMaxDelay = 1s;

  // `from_scratch`: this replica needs a snapshot, or has no entries yet.
  void on_leader_commit(Term term, Index index, bool from_scratch, Instant now) {
    enter(term);
    latest_ = std::max(latest_, index);
    if (from_scratch && index > awaited_) {
      awaited_ = index;
      awaited_since_ = now;
      is_behind_ = true;
    }
  }

  void on_own_commit(Term term, Index index, Instant now) {
    enter(term);
    const bool slow = now - awaited_since_ > kMaxDelay;
    if (index < awaited_) {
      is_behind_ = is_behind_ || slow;
      return;
    }
    is_behind_ = is_behind_ && slow && index < latest_;
    awaited_ = latest_;
    awaited_since_ = now;
  }

  bool is_behind() const { return is_behind_; }

 private:
  // A recovery can discard entries that the leader of an earlier term had committed.
  void enter(Term term) {
    if (term > term_) {
      *this = {};
      term_ = term;
    }
  }

  Term term_;
  Index latest_;   // the leader's commit index
  Index awaited_;  // an earlier one, which this replica is timed against
  Instant awaited_since_;
  bool is_behind_ = false;
};

}  // namespace kvorum::node
