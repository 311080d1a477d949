#include "node/replication/ordered/leadership/leader_choice.h"

#include <algorithm>
#include <bit>
#include <tuple>

#include "base/mutant.h"
#include "model/cluster/peer_thresholds.h"

namespace kvorum::node {
namespace {

// The tiers of voters outside the preferred zones. Those inside have their zone's position.
constexpr std::size_t kNearTier = SIZE_MAX - 1;
constexpr std::size_t kFarTier = SIZE_MAX;

const LeaderCandidate* find_voter(const LeaderSituation& group, NodeId node) {
  const auto found = std::ranges::find(group.voters, node, &LeaderCandidate::node);
  return found == group.voters.end() ? nullptr : &*found;
}

// Lower is better. The distance limit is a fifth lower for a follower, so jitter moves nothing.
std::size_t tier_of(const LeaderSituation& group, const LeaderCandidate& voter) {
  if (voter.zone && !KVORUM_MUTANT(kIgnoredHome)) {
    return *voter.zone;
  }
  if (!voter.distance || KVORUM_MUTANT(kFarLeader)) {
    return kNearTier;
  }
  auto best = *voter.distance;
  for (const auto& other : group.voters) {
    best = std::min(best, other.distance.value_or(best));
  }
  auto limit = std::max(kNearLeaderRoundTrip, best + best / 2);
  if (voter.node != group.leader && !KVORUM_MUTANT(kNoDistanceMargin)) {
    limit -= limit / 5;
  }
  return *voter.distance <= limit ? kNearTier : kFarTier;
}

// Only a move away from a blocked disk can lose a link, and no move leads to such a disk. Each
// other gains a link or a tier, or evens out the counts, so the moves end.
std::optional<LeaderMove::Reason> reason_to_move(const LeaderSituation& group,
                                                 const LeaderCandidate& from,
                                                 const LeaderCandidate& to) {
  using enum LeaderMove::Reason;
  if (group.has_blocked_disk && to.eligibility != Eligibility::kNone) {
    return kDisk;
  }
  if (to.eligibility == Eligibility::kNone ||
      (!has_all(to.links, from.links) && !KVORUM_MUTANT(kUnlinkedTarget))) {
    return std::nullopt;
  }
  if (!has_all(from.links, to.links & group.stranded) && !KVORUM_MUTANT(kNoLinkRepair)) {
    return kLink;
  }
  const auto tier = tier_of(group, to);
  if (group.is_pinned || tier == kFarTier) {
    return std::nullopt;
  }
  const auto own_tier = tier_of(group, from);
  if (tier < own_tier && to.eligibility >= Eligibility::kForPreference) {
    return to.zone ? kZone : kDistance;
  }
  if ((tier == own_tier || KVORUM_MUTANT(kCountAcrossZones)) && group.balances_counts &&
      to.eligibility >= Eligibility::kForCount && to.led + 1 < from.led) {
    return kCount;
  }
  return std::nullopt;
}

}  // namespace

std::optional<LeaderMove> choose_leader(const LeaderSituation& group) {
  const auto* const leader = find_voter(group, group.leader);
  if (leader == nullptr) {
    return std::nullopt;
  }
  const auto rank = [&group](const LeaderCandidate& voter) {
    return std::tuple(
        -std::popcount(group.has_blocked_disk ? voter.links : voter.links & group.stranded),
        tier_of(group, voter), voter.led);
  };
  std::optional<LeaderMove> move;
  const LeaderCandidate* best = nullptr;
  for (const auto& voter : group.voters) {
    const auto reason = reason_to_move(group, *leader, voter);
    if (reason && (best == nullptr || rank(voter) < rank(*best))) {
      best = &voter;
      move = {voter.node, *reason};
    }
  }
  return move;
}

bool was_displaced(const LeaderSituation& group, NodeId former) {
  const auto* const before = find_voter(group, former);
  const auto* const after = find_voter(group, group.leader);
  if (before == nullptr || after == nullptr) {
    return false;
  }
  const auto tier = tier_of(group, *before);
  return tier < tier_of(group, *after) || (tier == kFarTier && !after->zone);
}

void LeaderBackoff::on_fault(Instant now) {
  const bool repeats =
      factor_ > 0 && now - fault_at_ < kResetAfter && !KVORUM_MUTANT(kConstantBackoff);
  if (!repeats) {
    factor_ = 1;
  } else if (now - fault_at_ >= kCountWait) {  // otherwise the same fault continues
    factor_ = std::min<std::int64_t>(2 * factor_, kMaxWait / kCountWait);
  }
  fault_at_ = now;
}

Eligibility LeaderBackoff::eligibility(Instant now) const {
  if (factor_ == 0 || now - fault_at_ >= std::min(factor_ * kPreferenceWait, kMaxWait)) {
    return Eligibility::kForPreference;
  }
  return now - fault_at_ >= factor_ * kCountWait ? Eligibility::kForCount : Eligibility::kForLink;
}

}  // namespace kvorum::node
