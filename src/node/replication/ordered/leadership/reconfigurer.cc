#include "node/replication/ordered/leadership/reconfigurer.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/entry.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

raft::Config demoted(raft::Config config, NodeId node) {
  config.disks.erase(node);
  std::erase(config.voters, node);
  config.learners.insert(std::ranges::lower_bound(config.learners, node), node);
  return config;
}

raft::Config promoted(raft::Config config, NodeId node, Incarnation disk) {
  config.disks[node] = disk;
  std::erase(config.learners, node);
  config.voters.insert(std::ranges::lower_bound(config.voters, node), node);
  return config;
}

}  // namespace

void Reconfigurer::sample_commits() {
  if (deps_.runtime.now().mono < sample_at_) {
    return;
  }
  sample_at_ = deps_.runtime.now().mono + kLagInterval;
  auto earlier = std::exchange(commits_, {});
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->raft().role() == raft::Role::kLeader) {
      const auto commit = partition->raft().commit();
      commits_.insert(earlier.extract(id));
      auto& samples = commits_.try_emplace(id, CommitSamples{commit, commit}).first->second;
      samples.older = std::exchange(samples.newer, commit);
    }
  }
}

void Reconfigurer::tick() {
  sample_commits();
  if (!deps_.metadata.is_formed()) {
    return;
  }
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->is_evaluating()) {
      partition->when_idle(Partition::IdleAction::kReconfigure,
                           [this, &idle = *partition] { propose_next(idle); });
    } else {
      propose_next(*partition);
    }
  }
}

void Reconfigurer::propose_next(Partition& partition) {
  const auto& group = partition.raft();
  if (group.role() != raft::Role::kLeader || group.config_index() > group.commit()) {
    return;
  }
  voters_ = deps_.groups.wanted_voters(partition.id());
  placement_ = deps_.groups.placement_number(partition.id());
  if (placement_ < group.config().placement && !KVORUM_MUTANT(kStalePlacement)) {
    return;  // an earlier leader knew a newer placement
  }
  const auto peers = group.progress();
  auto next = with_learners(partition);
  next = next ? next : with_voter(partition, peers);
  next = next ? next : without_voter(partition, peers);
  next = next ? next : with_lease_option(partition);
  if (next) {
    partition.mutable_raft().propose(EntryType::kConfig, share(raft::encode(*next)), NodeId(),
                                     partition.log_now(deps_.runtime.now()));
  }
}

bool Reconfigurer::answers(const raft::Progress& peer) const {
  return deps_.membership.is_up(peer.node) && !peer.lost_data &&
         deps_.runtime.now().mono - peer.last_heard < deps_.runtime.options().election_timeout;
}

bool Reconfigurer::is_live_voter(const raft::Progress& peer) const {
  return peer.voter && peer.trusted && answers(peer) && !deps_.health.has_stalled_disk(peer.node);
}

// A fourth voter beside a dead one raises the majority to three, so the group would stop if the new
// voter died too. With an even number of voters, the promotion leaves the majority as it is.
NodeId Reconfigurer::voter_to_demote_first(const raft::Config& config, const Peers& peers) const {
  const auto count = config.voters.size();
  if (count < voters_.size() || count % 2 == 0 || KVORUM_MUTANT(kHealPromotesFirst)) {
    return {};
  }
  const auto found = std::ranges::find_if(peers, [this](const raft::Progress& peer) {
    const auto* member = deps_.membership.list().find(peer.node);
    return peer.voter && !has_node(voters_, peer.node) && member != nullptr && member->away &&
           (!is_live_voter(peer) || !deps_.health.answers(peer.node));
  });
  return found == peers.end() ? NodeId() : found->node;
}

bool Reconfigurer::has_applied(PartitionId id, NodeId node) const {
  const auto* report = deps_.groups.report_of(node);
  return deps_.groups.residence(id, node) != Residence::kArriving ||
         (report != nullptr && report->arriving.contains(id) &&
          std::ranges::count(report->unready, id) == 0);
}

bool Reconfigurer::is_caught_up(const Partition& partition, const raft::Progress& peer) const {
  const auto& group = partition.raft();
  const auto samples = commits_.find(partition.id());
  return answers(peer) && peer.match >= group.config_index() &&
         peer.match >= (samples == commits_.end() ? group.commit() : samples->second.older) &&
         deps_.membership.peers().at(peer.node).hello.incarnation ==
             deps_.metadata.disk_of(peer.node);
}

// Every holder that does not vote is a learner. The placement's number is committed before any
// voter changes for it.
std::optional<raft::Config> Reconfigurer::with_learners(const Partition& partition) const {
  const auto& config = partition.raft().config();
  auto learners = deps_.groups.holders(partition.id());
  std::erase_if(learners, [&](NodeId node) {
    return has_node(config.voters, node) || !deps_.membership.contains(node);
  });
  if (deps_.membership.list().version == 0 ||
      (learners == config.learners && placement_ == config.placement)) {
    return std::nullopt;
  }
  auto next = config;
  next.learners = std::move(learners);
  next.placement = placement_;
  return next;
}

std::optional<raft::Config> Reconfigurer::with_voter(const Partition& partition,
                                                     const Peers& peers) const {
  const auto& group = partition.raft();
  const auto& config = group.config();
  for (const auto& peer : peers) {
    const auto disk = deps_.metadata.disk_of(peer.node);
    const auto first = deps_.metadata.registered().find(peer.node);
    if (first == deps_.metadata.registered().end() || !has_node(voters_, peer.node)) {
      continue;
    }
    const auto named = config.disk(peer.node);
    if (peer.voter && (named ? named : first->second) != disk) {
      return demoted(config, peer.node);  // it returns with its new disk
    }
    if (!peer.voter && is_caught_up(partition, peer) && has_applied(partition.id(), peer.node) &&
        !deps_.health.has_stalled_disk(peer.node) && !KVORUM_MUTANT(kKeepLearner)) {
      const auto replaced = voter_to_demote_first(config, peers);
      if (!replaced) {
        return promoted(config, peer.node, disk);
      }
      // Without a majority, the return of the away voter may be all that can help.
      const auto live = 1 + std::ranges::count_if(peers, [this](const raft::Progress& other) {
                          return is_live_voter(other);
                        });
      return 2 * live > std::ssize(config.voters) ? std::optional(demoted(config, replaced))
                                                  : std::nullopt;
    }
  }
  return std::nullopt;
}

std::optional<raft::Config> Reconfigurer::without_voter(Partition& partition,
                                                        const Peers& peers) const {
  const auto& group = partition.raft();
  const auto counts = [this](const raft::Progress& peer) { return is_live_voter(peer); };
  const auto is_wanted = [this](const raft::Progress& peer) {
    return has_node(voters_, peer.node);
  };
  const auto& config = group.config();
  const auto live = 1 + static_cast<std::size_t>(std::ranges::count_if(peers, counts));
  const bool awaits_promotion = std::ranges::any_of(peers, [&](const raft::Progress& peer) {
    return !peer.voter && is_wanted(peer) && answers(peer);
  });
  // A voter stays until its replacement is ready. Only the groups that are on every node release a
  // member that is being removed at once.
  const auto may_release = [&](NodeId node) {
    const auto* member = deps_.membership.list().find(node);
    return config.voters.size() > voters_.size() ||
           (placement_ == 0 && (member == nullptr || member->state != MemberState::kActive ||
                                KVORUM_MUTANT(kHealDemotesEarly)));
  };
  for (const bool silent_first : {true, false}) {
    for (const auto& peer : peers) {
      if (peer.voter && !is_wanted(peer) && may_release(peer.node) &&
          counts(peer) != silent_first && (silent_first || !awaits_promotion) &&
          2 * (silent_first ? live : live - 1) > config.voters.size() - 1) {
        return demoted(config, peer.node);
      }
    }
  }
  if (!has_node(voters_, deps_.runtime.self())) {
    std::vector<NodeId> candidates;
    for (const auto& peer : peers) {
      if (counts(peer) && is_wanted(peer) && is_caught_up(partition, peer)) {
        candidates.push_back(peer.node);
      }
    }
    if (const auto successor = deps_.choose_successor(partition.id(), candidates)) {
      partition.mutable_raft().transfer(successor, deps_.runtime.now());
    }
  }
  return std::nullopt;
}

// A leader with an older keyspace table may restore the earlier value for a moment, which is safe.
std::optional<raft::Config> Reconfigurer::with_lease_option(const Partition& partition) const {
  const auto* keyspace = deps_.metadata.keyspace_of(partition.id());
  if (keyspace == nullptr ||
      keyspace->follower_leases == partition.raft().config().follower_leases) {
    return std::nullopt;
  }
  auto next = partition.raft().config();
  next.follower_leases = keyspace->follower_leases;
  return next;
}

}  // namespace kvorum::node
