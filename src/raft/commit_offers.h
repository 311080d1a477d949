// Commit offers (docs/internals/raft.md). A distant follower that completes the majority for an
// entry need not wait until its acknowledgement has reached the leader and the commit index has
// come back. The leader offers it an index, which is committed once that follower has synced it.
#pragma once

#include <algorithm>
#include <cstddef>

#include "base/mutant.h"
#include "base/time.h"
#include "raft/log.h"
#include "raft/message.h"

namespace kvorum::raft {

// Invariants:
// - The leader's read index covers every offer that it has made in its term, whatever has become of
//   the receiver since, and lies within its log.
// - A follower holds no offer of an earlier term.
class CommitOffers {
 public:
  // Withholding an offer is always safe. These limits keep offers where they save time.
  static constexpr Duration kMinRoundTrip = 2ms;
  // Reads wait for an offered entry, and so for its transfer.
  static constexpr std::size_t kMaxUncommittedBytes = std::size_t{1} << 20;
  // After a read from the lease, which an open offer would delay by a round trip.
  static constexpr Duration kPauseAfterLeaseRead = 60s;

  explicit CommitOffers(Term term) : term_(term) {}

  void on_term_changed(Term term);

  // The leader.
  void allow(bool is_allowed) { is_allowed_ = is_allowed; }
  void on_lease_read(Instant now) {
    paused_until_ = KVORUM_MUTANT(kOfferBesideLeaseReads) ? now : now + kPauseAfterLeaseRead;
  }
  bool may_offer(const Log& log, Instant now) const {
    return is_allowed_ && now >= paused_until_ && log.uncommitted_bytes() <= kMaxUncommittedBytes;
  }
  void on_offered(Index index, const Log& log);
  // A client may have the reply to a write up to here.
  Index read_index(const Log& log) const { return std::max(log.commit(), highest_made_); }

  // The follower. `own_disk` is the one that this process runs on.
  void on_append(const Message& append, Incarnation own_disk);
  bool has_open_offer(const Log& log) const { return highest_received_ > log.commit(); }
  // At least the log's commit index.
  Index committable(const Log& log, Term term) const;

 private:
  Term term_;
  bool is_allowed_ = false;
  Instant paused_until_ = Instant::min();
  Index highest_made_;
  Index highest_received_;
};

}  // namespace kvorum::raft
