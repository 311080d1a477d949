#include "raft/lease.h"

#include <algorithm>

#include "base/mutant.h"

namespace kvorum::raft {

// Promises are not stored, so a node assumes that it made one just before it started.
Lease::Lease(const Options& options, Instant now)
    : is_enabled_(options.leases),
      may_promise_(options.leases && options.election_timeout >= kLeasePromise),
      promised_until_(options.leases && !KVORUM_MUTANT(kVoteAfterRestart) ? now + kLeasePromise
                                                                          : Instant::min()) {}

void Lease::promise(const Message& heartbeat, Message& reply, Instant now) {
  if (heartbeat.sent_at != Instant() && may_promise_) {
    promised_until_ = now + kLeasePromise;
    reply.sent_at = heartbeat.sent_at;
  }
}

Instant Lease::start_of_promise(const Message& reply, Instant now) {
  if (reply.sent_at == Instant() || reply.sent_at > now) {
    return Instant::min();
  }
  if (KVORUM_MUTANT(kLongLease)) {
    return reply.sent_at + 10 * kLeaseDuration;
  }
  return KVORUM_MUTANT(kLeaseFromReply) ? now : reply.sent_at;
}

void Lease::on_config_changed(Instant now) { valid_after_ = std::max(valid_after_, now); }

// The target may stand at any later time in this term, and its forced votes override all promises.
void Lease::on_transfer() {
  if (!KVORUM_MUTANT(kLeaseInTransfer)) {
    valid_after_ = Instant::max();
  }
}

}  // namespace kvorum::raft
