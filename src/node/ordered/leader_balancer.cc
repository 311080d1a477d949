#include "node/ordered/leader_balancer.h"

#include <algorithm>
#include <set>

#include "model/partitions.h"
#include "node/ordered/partition.h"

namespace kvorum::node {
namespace {

// Of a leadership and of a link. Longer than a node takes to stop after it has given up its groups.
constexpr Duration kSettleTime = 5s;

}  // namespace

void LeaderBalancer::pin(const Partition& partition) {
  tenures_[partition.id()].pinned_through = partition.raft().term().next();
}

void LeaderBalancer::tick() {
  std::erase_if(tenures_,
                [this](const auto& entry) { return deps_.metadata.is_dropped(entry.first); });
  std::vector<PartitionId> singles;
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (!keyspace.leaderless() && keyspace.partitions > 1) {
      const auto ids = partitions_of(keyspace);
      balance({ids.begin(), ids.end()}, keyspace.is_placed());
    } else if (keyspace.is_placed() && deps_.groups.is_available(keyspace.first_partition)) {
      singles.push_back(keyspace.first_partition);
    }
  }
  balance(singles, true);
}

void LeaderBalancer::balance(const std::vector<PartitionId>& ids, bool is_placed) {
  const auto self = deps_.runtime.self();
  const auto now = deps_.runtime.now().mono;
  std::map<NodeId, std::size_t> led;
  for (const auto node : is_placed ? deps_.membership.nodes() : deps_.metadata.voters()) {
    if (node == self || (deps_.membership.is_up(node) &&
                         deps_.membership.peers().at(node).up_since + kSettleTime <= now)) {
      led[node] = 0;
    }
  }
  bool all_led = true;
  for (const auto id : ids) {
    const auto group = deps_.groups.leadership(id);
    if (auto& tenure = tenures_[id]; std::exchange(tenure.term, group.term) != group.term) {
      tenure.since = now;
    }
    const auto leader = led.find(group.leader);
    all_led = all_led && leader != led.end();
    if (leader != led.end()) {
      ++leader->second;
    }
  }
  if (all_led && is_placed) {
    return balance_placed(ids, led);
  }
  const auto count = [](const auto& entry) { return entry.second; };
  if (!all_led || std::ranges::max_element(led, {}, count)->first != self) {
    return;
  }
  for (const auto id : ids) {
    auto& [target, fewest] = *std::ranges::min_element(led, {}, count);
    if (led[self] > fewest + 1 && transfer(id, target)) {
      --led[self];
      ++fewest;
    }
  }
}

// One transfer at a time, because the other leaders decide on the same counts.
void LeaderBalancer::balance_placed(const std::vector<PartitionId>& ids,
                                    const std::map<NodeId, std::size_t>& led) {
  std::set<std::tuple<std::size_t, PartitionId, NodeId>> choices;
  for (const auto id : ids) {
    const auto& keyspace = *deps_.metadata.keyspace_of(id);
    const auto i = keyspace.ordinal(id);
    for (const auto node : keyspace.placement.replicas[i]) {
      if (!keyspace.placement.is_moving(i) && led.contains(node) &&
          led.at(node) + 1 < led.at(deps_.runtime.self())) {
        choices.emplace(led.at(node), id, node);
      }
    }
  }
  for (const auto& [count, id, node] : choices) {
    if (transfer(id, node)) {
      return;
    }
  }
}

bool LeaderBalancer::transfer(PartitionId id, NodeId target) {
  auto* const replica = deps_.partitions.find(id);
  if (replica == nullptr) {
    return false;
  }
  auto& partition = *replica;
  const auto& group = partition.raft();
  const auto& tenure = tenures_.at(id);
  const bool may = tenure.since + kSettleTime <= deps_.runtime.now().mono &&
                   group.term() > tenure.pinned_through &&
                   std::ranges::any_of(group.progress(), [&](const raft::Progress& peer) {
                     return peer.node == target && peer.voter && peer.trusted &&
                            deps_.reconfigurer.is_caught_up(group, peer);
                   });
  if (may && partition.is_locked()) {
    partition.when_idle(Partition::IdleAction::kBalance,
                        [this, id, target] { transfer(id, target); });
  } else if (may) {
    partition.mutable_raft().transfer(target, deps_.runtime.now());
  }
  return may;
}

}  // namespace kvorum::node
