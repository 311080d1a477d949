#include "raft/commit_offers.h"

#include "base/check.h"
#include "base/mutant.h"

namespace kvorum::raft {

// An offer says nothing about the entries with which a later leader replaces those that it meant.
void CommitOffers::on_term_changed(Term term) {
  CHECK_GT(term, term_);
  term_ = term;
  highest_made_ = Index();
  if (!KVORUM_MUTANT(kOfferOutlivesTerm)) {
    highest_received_ = Index();
  }
}

void CommitOffers::on_offered(Index index, const Log& log) {
  CHECK_GT(index, log.commit());
  CHECK(log.term_at(index) == term_, "entry {} is not the leader's own", index.value());
  if (!KVORUM_MUTANT(kReadBelowOffer)) {
    highest_made_ = std::max(highest_made_, index);
  }
}

// An offer can arrive after a wipe, and the new disk is no part of the majority that it counts on.
void CommitOffers::on_append(const Message& append, Incarnation own_disk) {
  CHECK_EQ(append.term, term_);
  if ((own_disk && append.disk == own_disk) || KVORUM_MUTANT(kOfferToAnyDisk)) {
    highest_received_ = std::max(highest_received_, append.offer);
  }
}

// An entry of this term proves that the log equals the leader's up to there. An older one is not
// committed by being on a majority (Raft paper, figure 8).
Index CommitOffers::committable(const Log& log, Term term) const {
  CHECK_EQ(term, term_);
  const Index synced = KVORUM_MUTANT(kOfferBeforeFollowerSync) ? log.last() : log.persisted();
  const Index index = std::min(highest_received_, synced);
  const bool is_own_term = log.term_at(index) == term || KVORUM_MUTANT(kOfferCommitsOldTerm);
  return is_own_term ? std::max(index, log.commit()) : log.commit();
}

}  // namespace kvorum::raft
