#include "raft/leaseholders.h"

#include <chrono>

#include "base/check.h"
#include "base/mutant.h"

namespace kvorum::raft {

// The commit index cannot serve as the measure, because a leaseholder holds it back.
bool Leaseholders::keeps_up(Index match, const Log& log, WallMs log_time) {
  if (match == log.last() || KVORUM_MUTANT(kGrantToLaggard)) {
    return true;
  }
  return match >= log.base().index && log_time <= log.at(match.next()).stamp + kMaxLag / 1ms;
}

// An earlier leader may have granted a lease under any of these configurations. A lease from an
// older one has ended, or its holder has the entry that ends it.
void Leaseholders::on_elected(std::span<const std::pair<Index, Config>> configs, NodeId self,
                              Instant now) {
  CHECK(holders_.empty(), "leaseholders have outlived their leader");
  for (const auto& [index, config] :
       KVORUM_MUTANT(kInheritNewestConfig) ? configs.last(1) : configs) {
    if (!config.follower_leases || KVORUM_MUTANT(kInheritNoLeases)) {
      continue;
    }
    for (const auto* members : {&config.voters, &config.outgoing, &config.learners}) {
      for (const auto node : *members) {
        if (node != self) {
          add(node, now);
        }
      }
    }
  }
}

void Leaseholders::add(NodeId node, Instant now) {
  CHECK(node, "a leaseholder needs an id");
  auto until = now + (KVORUM_MUTANT(kWaitWithoutDrift) ? FollowerLease::kDuration : kWait);
  if (!holders_.empty()) {
    until = std::max(until, holders_.back().until);
  }
  const auto earlier =
      std::erase_if(holders_, [node](const Holder& holder) { return holder.node == node; });
  CHECK_LE(earlier, 1U);
  holders_.push_back({node, until});
}

void Leaseholders::set_awaited(NodeId node, Index match, Instant now) {
  if (node == awaited_.node && match == awaited_.match) {
    return;
  }
  const auto ended = std::exchange(awaited_, {node, match, now});
  if (ended.node && now - ended.since >= kMaxLag) {
    auto& lapse = last_lapses_[ended.node];
    lapse = {now, now < lapse.at + kLapseMemory};
  }
}

bool Leaseholders::is_suspended(NodeId node, Instant now) const {
  const auto lapse = last_lapses_.find(node);
  return lapse != last_lapses_.end() && lapse->second.is_repeated &&
         now < lapse->second.at + kSuspension && !KVORUM_MUTANT(kGrantAfterLapses);
}

bool Leaseholders::expire(Instant now) {
  return std::erase_if(holders_, [now](const Holder& holder) { return holder.until <= now; }) > 0;
}

}  // namespace kvorum::raft
