#include "node/control/members/silence_clocks.h"

#include <algorithm>
#include <cstddef>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr Duration kMaxSettlingTime = 60s;

bool can_be_away(const ClusterMember& member) {
  return member.state == MemberState::kActive || member.state == MemberState::kLeaving;
}

// Earlier failures do not count, or a cluster of five would never heal its second one.
bool is_over_a_third(const MemberList& list, const std::vector<NodeId>& silent) {
  std::size_t counted = 0;
  std::size_t failed = 0;
  for (const auto& member : list.members) {
    const bool is_silent = has_node(silent, member.id);
    if (can_be_away(member) && (!is_silent || !member.away || KVORUM_MUTANT(kHealCountsAway))) {
      ++counted;
      failed += is_silent ? 1 : 0;
    }
  }
  return 3 * failed > counted;
}

}  // namespace

Duration SilenceClocks::settling_time() const {
  return limit_ == Duration() ? kMaxSettlingTime : std::min(limit_, kMaxSettlingTime);
}

void SilenceClocks::advance(const MemberList& list, const std::vector<NodeId>& silent,
                            const NodeLinks& broken, Duration elapsed) {
  too_many_silent_ = is_over_a_third(list, silent) && !KVORUM_MUTANT(kHealWithoutGuard);
  too_many_silent_for_ = too_many_silent_ ? too_many_silent_for_ + elapsed : Duration();
  const bool are_stopped = too_many_silent_ && !KVORUM_MUTANT(kHealGuardKeepsClocks);
  const bool is_large_outage =
      are_stopped && !KVORUM_MUTANT(kHealOutageKeepsClocks) &&
      (too_many_silent_for_ >= settling_time() || KVORUM_MUTANT(kHealPauseResets));
  std::erase_if(clocks_, [&list](const auto& entry) { return list.find(entry.first) == nullptr; });
  for (const auto& member : list.members) {
    auto& clock = clocks_[member.id];
    clock.is_silent = has_node(silent, member.id);
    clock.well_for = clock.is_silent ? Duration() : clock.well_for + elapsed;
    const bool has_settled =
        KVORUM_MUTANT(kHealQuickReset) ? !clock.is_silent : clock.well_for >= settling_time();
    if (has_settled || !can_be_away(member) || is_large_outage) {
      clock.failing_for = Duration();
    } else if (!are_stopped && (clock.is_silent || clock.failing_for > Duration())) {
      clock.failing_for += elapsed;
    }
  }
  std::erase_if(broken_for_, [&](const auto& entry) { return !broken.contains(entry.first); });
  for (const auto& link : broken) {
    broken_for_[link] += elapsed;
  }
}

bool SilenceClocks::is_away(const ClusterMember& member) const {
  const auto found = clocks_.find(member.id);
  if (found == clocks_.end()) {
    return member.away;
  }
  const auto& clock = found->second;
  if (member.away) {
    return KVORUM_MUTANT(kHealQuickClear) ? clock.is_silent
                                          : clock.well_for < std::max(limit_, settling_time());
  }
  return limit_ > Duration() && !too_many_silent_ && clock.is_silent && clock.failing_for >= limit_;
}

MemberHealth SilenceClocks::health() const {
  MemberHealth health;
  health.replace_after = limit_;
  health.too_many_silent = too_many_silent_;
  for (const auto& [node, clock] : clocks_) {
    if (clock.is_silent) {
      health.silent.push_back(node);
    } else if (clock.failing_for > Duration()) {
      health.just_returned.push_back(node);
    }
  }
  for (const auto& [link, time] : broken_for_) {
    health.broken_links.insert(link);
    if (time >= settling_time()) {
      health.long_broken_links.insert(link);
    }
  }
  return health;
}

}  // namespace kvorum::node
