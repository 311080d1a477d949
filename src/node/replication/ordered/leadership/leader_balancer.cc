#include "node/replication/ordered/leadership/leader_balancer.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// Election timeouts for the target to catch up, to be elected, and to be heard.
constexpr int kTimeoutsPerTransfer = 4;

const char* describe_target(LeaderMove::Reason reason) {
  switch (reason) {
    case LeaderMove::Reason::kDisk:
      return "has a working disk";
    case LeaderMove::Reason::kLink:
      return "reaches more replicas";
    case LeaderMove::Reason::kZone:
      return "is in a preferred zone";
    case LeaderMove::Reason::kDistance:
      return "is nearer to a majority";
    case LeaderMove::Reason::kCount:
      break;
  }
  return "leads fewer partitions";
}

std::optional<std::size_t> zone_position(const Keyspace* keyspace, const ClusterMember* member) {
  if (keyspace == nullptr || member == nullptr) {
    return std::nullopt;
  }
  const auto& zones = keyspace->leader_zones;
  const auto found = std::ranges::find(zones, member->zone);
  return found == zones.end() ? std::nullopt
                              : std::optional(static_cast<std::size_t>(found - zones.begin()));
}

}  // namespace

void LeaderBalancer::pin(const Partition& partition) {
  tenures_[partition.id()].pin_through(partition.raft().term().next());
}

bool LeaderBalancer::is_better_linked(PartitionId id, NodeId leader) const {
  bool has_more = false;
  for (const auto node : deps_.groups.holders(id)) {
    if (deps_.health.answers(node)) {
      has_more = has_more || !deps_.health.are_linked(leader, node);
    } else if (deps_.health.are_linked(leader, node)) {
      return false;
    }
  }
  return has_more;
}

bool LeaderBalancer::has_stalled_recently(NodeId node) const {
  return deps_.health.has_stalled_disk(node) ||
         links_.has_stalled_recently(node, deps_.runtime.now().mono);
}

NodeId LeaderBalancer::choose_successor(PartitionId id,
                                        const std::vector<NodeId>& candidates) const {
  const auto fitness = [&](NodeId node) {
    return std::tuple(deps_.membership.is_up(node), !has_stalled_recently(node),
                      is_ready(node, id));
  };
  const auto best = std::ranges::max_element(candidates, {}, fitness);
  return best != candidates.end() ? *best : NodeId();
}

void LeaderBalancer::tick() {
  sample_links();
  std::erase_if(tenures_, [this](const auto& entry) {
    return deps_.partitions.find(entry.first) == nullptr;
  });
  for (const auto& [id, replica] : deps_.partitions) {
    const auto& partition = *replica;
    tenures_[id].observe(
        partition.raft().term(), partition.raft().leader(), deps_.runtime.now().mono,
        [&](NodeId former) { return was_displaced(situation_of(partition), former); });
  }
  balance({kMetaPartition}, false);
  std::vector<PartitionId> singles;
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (keyspace.leaderless()) {
      continue;
    }
    if (!keyspace.is_placed() || keyspace.partitions > 1) {
      const auto ids = partitions_of(keyspace);
      balance({ids.begin(), ids.end()}, keyspace.is_placed());
    } else if (deps_.groups.is_available(keyspace.first_partition)) {
      singles.push_back(keyspace.first_partition);
    }
  }
  balance(singles, true);
}

void LeaderBalancer::sample_links() {
  const auto link = [this](NodeId a, NodeId b) -> LinkHistory::Link {
    return {deps_.health.are_linked(a, b), deps_.health.round_trip(a, b)};
  };
  auto stalled = deps_.membership.nodes();
  std::erase_if(stalled, [this](NodeId node) { return !deps_.health.has_stalled_disk(node); });
  links_.add(deps_.runtime.self(),
             {deps_.runtime.now().mono, deps_.membership.nodes(),
              deps_.membership.connected_nodes(), link, deps_.runtime.pacer().is_busy(), stalled});
}

bool LeaderBalancer::is_settled(NodeId node) const {
  return node == deps_.runtime.self() ||
         (deps_.membership.is_up(node) &&
          deps_.membership.peers().at(node).up_since + LeaderBackoff::kCountWait <=
              deps_.runtime.now().mono);
}

// All leaders decide on the same counts, so only the one with the most evens them out. In a placed
// keyspace, that one may share no partition with the one that has fewest, so each moves one group.
void LeaderBalancer::balance(const std::vector<PartitionId>& ids, bool is_placed) {
  const auto self = deps_.runtime.self();
  Counts led;
  for (const auto id : ids) {
    ++led[deps_.groups.leadership(id).leader];
  }
  if (!led.contains(self)) {
    return;
  }
  bool balances_counts =
      std::ranges::all_of(led, [this](const auto& entry) { return is_settled(entry.first); }) &&
      (is_placed || std::ranges::max_element(led, {}, &Counts::value_type::second)->first == self);
  for (const auto id : ids) {
    auto* const partition = deps_.partitions.find(id);
    if (partition == nullptr || partition->raft().role() != raft::Role::kLeader) {
      continue;
    }
    if (const auto move = choose(*partition, led, balances_counts)) {
      transfer(*partition, *move);
      --led[self];
      ++led[move->target];
      balances_counts = balances_counts && !is_placed;
    }
  }
}

LeaderSituation LeaderBalancer::situation_of(const Partition& partition) const {
  const auto* const keyspace = deps_.metadata.keyspace_of(partition.id());
  const auto& config = partition.raft().config();
  const auto replicas = links_.bits_of(deps_.groups.holders(partition.id()));
  const bool is_moving = keyspace != nullptr && keyspace->is_placed() &&
                         keyspace->placement.is_moving(keyspace->ordinal(partition.id()));
  LeaderSituation group;
  group.leader = partition.raft().leader();
  group.stranded = links_.stranded();
  // Across a broken link, the leaders see different counts.
  group.balances_counts = !is_moving && !links_.has_broken_link(replicas);
  group.voters.reserve(config.voters.size());
  for (const auto node : config.voters) {
    group.voters.push_back({node, zone_position(keyspace, deps_.membership.list().find(node)),
                            links_.distance_to_majority(node, config.voters, group.leader),
                            links_.links_of(node) & replicas});
  }
  return group;
}

std::optional<LeaderMove> LeaderBalancer::choose(const Partition& partition, const Counts& led,
                                                 bool balances_counts) const {
  auto group = situation_of(partition);
  group.is_pinned = tenures_.at(partition.id()).is_pinned();
  group.balances_counts = group.balances_counts && balances_counts;
  // A full leader would refuse the scripts of all nodes. Unlike a blocked one, it can still vote.
  const bool is_blocked = deps_.disk.queue().is_blocked() && !KVORUM_MUTANT(kStalledLeaderStays);
  group.has_blocked_disk = is_blocked || deps_.disk.is_low();
  const auto peers = partition.raft().progress();
  for (auto& voter : group.voters) {
    voter.led = led.contains(voter.node) ? led.at(voter.node) : 0;
    if (const auto peer = std::ranges::find(peers, voter.node, &raft::Progress::node);
        peer != peers.end() && (!is_blocked || can_win_without_leader(partition, voter.node))) {
      voter.eligibility = eligibility(partition, *peer);
    }
    // Before the alarm, the usual waits apply, or leaders would circulate among busy disks.
    if (group.has_blocked_disk && !deps_.disk.queue().is_stalled() &&
        voter.eligibility < Eligibility::kForCount) {
      voter.eligibility = Eligibility::kNone;
    }
  }
  return choose_leader(group);
}

Eligibility LeaderBalancer::eligibility(const Partition& partition,
                                        const raft::Progress& peer) const {
  const auto id = partition.id();
  if (!peer.voter || !peer.trusted || !deps_.reconfigurer.is_caught_up(partition, peer) ||
      !is_ready(peer.node, id) || has_stalled_recently(peer.node) ||
      !has_node(deps_.groups.wanted_voters(id), peer.node)) {
    return Eligibility::kNone;
  }
  const auto now = deps_.runtime.now().mono;
  return std::min(
      tenures_.at(id).eligibility(peer.node, now),
      is_settled(peer.node) ? links_.eligibility(peer.node, now) : Eligibility::kForLink);
}

// A vote counts only once it is on disk. A failed election would also depose this leader.
bool LeaderBalancer::can_win_without_leader(const Partition& partition, NodeId candidate) const {
  const auto& voters = partition.raft().config().voters;
  const auto votes = std::ranges::count_if(voters, [&](NodeId voter) {
    return voter != deps_.runtime.self() && !deps_.health.has_stalled_disk(voter) &&
           deps_.health.are_linked(candidate, voter);
  });
  return 2 * votes > std::ssize(voters);
}

void LeaderBalancer::transfer(Partition& partition, LeaderMove move) {
  const auto begin = [this, &partition, move, term = partition.raft().term()] {
    auto& tenure = tenures_.at(partition.id());
    const auto is_target = [&](const raft::Progress& peer) {
      return peer.node == move.target && eligibility(partition, peer) != Eligibility::kNone;
    };
    if (partition.raft().term() != term ||
        std::ranges::none_of(partition.raft().progress(), is_target) ||
        (tenure.is_pinned() && move.reason > LeaderMove::Reason::kLink)) {
      return;  // things have changed while the partition was locked
    }
    deps_.runtime.log(
        LogLevel::kInfo,
        fmt::format("partition {}: transferring leadership to node {}, which {}",
                    partition.id().value(), move.target.value(), describe_target(move.reason)));
    const auto now = deps_.runtime.now();
    tenure.on_transfer(move.target,
                       now.mono + kTimeoutsPerTransfer * deps_.runtime.options().election_timeout);
    partition.mutable_raft().transfer(move.target, now);
  };
  // The work that holds the lock may be waiting for the disk.
  if (partition.is_locked() && !deps_.disk.queue().is_blocked()) {
    partition.when_idle(Partition::IdleAction::kBalance, begin);
  } else {
    begin();
  }
}

}  // namespace kvorum::node
