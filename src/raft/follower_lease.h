// The lease of a follower (docs/internals/raft.md), which lets it serve `lease` reads without
// asking the leader. It asks for one by putting its clock into a ReadIndex question, and the leader
// grants it by echoing that time. raft/leaseholders.h has the leader's side.
#pragma once

#include "base/time.h"
#include "raft/log.h"
#include "raft/message.h"

namespace kvorum::raft {

// Invariants:
// - While the lease is valid, the log has every entry that any node has committed.
// - A grant outlives its term only if its index was committed here in that term.
class FollowerLease {
 public:
  // From the question. This is part of the protocol, because leaders rely on it.
  static constexpr Duration kDuration = 640ms;
  static constexpr Duration kRenewalInterval = kDuration / 2;
  // Renewals end this long after the last read, so that writes no longer wait for this node.
  static constexpr Duration kIdleTimeout = 10s;

  void on_read(Instant now) { wanted_until_ = now + kIdleTimeout; }
  void on_asked(Instant now) { due_at_ = now + kRenewalInterval; }
  Instant renew_at() const { return due_at_ < wanted_until_ ? due_at_ : Instant::max(); }

  // The answer must be to a question of this process, whose clock it echoes.
  void on_granted(const Message& answer, Instant now);
  void on_term_changed(Term term, const Log& log);
  // `config_index` is that of the newest configuration in the log.
  bool is_valid(const Log& log, Index config_index, Instant now) const;

 private:
  struct Grant {
    Term term;
    Index index;
    Instant ends_at = Instant::min();
  };

  Grant grant_;
  Instant due_at_ = Instant::min();
  Instant wanted_until_ = Instant::min();
};

}  // namespace kvorum::raft
