#include "raft/follower_lease.h"

#include "base/check.h"
#include "base/mutant.h"

namespace kvorum::raft {

// The answer proves that no later leader existed when the question was sent, and nothing about any
// later moment.
void FollowerLease::on_granted(const Message& answer, Instant now) {
  CHECK_GE(answer.term, grant_.term);
  const auto start = KVORUM_MUTANT(kGrantFromAnswer) ? now : answer.sent_at;
  if (answer.sent_at <= now && start + kDuration >= grant_.ends_at) {
    grant_ = {answer.term, answer.log_index, start + kDuration};
  }
}

// If the index was only offered, the next leader may put a configuration at or before it.
void FollowerLease::on_term_changed(Term term, const Log& log) {
  CHECK_GT(term, grant_.term);
  if (grant_.index > log.commit() && !KVORUM_MUTANT(kOpenGrantOutlivesTerm)) {
    grant_ = {};
  }
}

// Entries up to the index were committed without this node. A leader that is elected under a later
// configuration may not know that it has to wait for this node.
bool FollowerLease::is_valid(const Log& log, Index config_index, Instant now) const {
  return now < grant_.ends_at &&
         (grant_.index <= log.commit() || KVORUM_MUTANT(kGrantBeforeIndex)) &&
         (config_index <= grant_.index || KVORUM_MUTANT(kGrantOutlivesConfig));
}

}  // namespace kvorum::raft
