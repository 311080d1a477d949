#include "node/reporting/stats/readiness.h"

#include <algorithm>

#include "base/mutant.h"
#include "health/decode.h"
#include "health/quorum_rule.h"
#include "model/cluster/meta.h"
#include "model/cluster/peer_thresholds.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/level.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void Readiness::on_switch(const Keyspace& keyspace) {
  switched_at_[keyspace.id] = deps_.runtime.now().mono;
}

bool Readiness::is_new_child(PartitionId id) const {
  const auto* const keyspace = deps_.metadata.keyspace_of(id);
  const auto found = keyspace != nullptr ? switched_at_.find(keyspace->id) : switched_at_.end();
  return found != switched_at_.end() &&
         deps_.runtime.now().mono < found->second + deps_.runtime.options().request_timeout;
}

status::Condition Readiness::state(bool write) const {
  if (deps_.disk.queue().is_stalled()) {
    return status::Condition::kDiskStalled;
  }
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->follows_log() && partition->integrity().has_alarm()) {
      return partition->integrity().quarantined() ? status::Condition::kQuarantined
                                                  : status::Condition::kDiverged;
    }
  }
  const auto* keyspace = deps_.metadata.keyspaces().find(KeyspaceId());
  if (keyspace == nullptr || !deps_.users.directory().is_known()) {
    return status::Condition::kNotFormed;
  }
  if (const auto own = deps_.membership.own_state(); own != MemberState::kActive) {
    return own == MemberState::kJoining ? status::Condition::kJoining : status::Condition::kLeaving;
  }
  if (write && deps_.disk.is_low()) {
    return status::Condition::kDiskFull;
  }
  if (keyspace->leaderless()) {
    return leaderless_state(*keyspace, write);
  }
  const auto met = deps_.levels.resolve(*keyspace, std::nullopt, write);
  const bool needs_leader =
      write || !met || (met->kind != LevelKind::kSequential && met->kind != LevelKind::kPrefix);
  const auto ids = partitions_of(*keyspace);
  const auto is_cut_off = [&](PartitionId id) { return lacks_host(id, needs_leader); };
  if ((needs_leader && lacks_leader(*keyspace)) ||
      (keyspace->is_placed() && std::any_of(ids.begin(), ids.end(), is_cut_off))) {
    return status::Condition::kNoLeader;
  }
  const bool behind = deps_.partitions.any([this](const Partition& one) {
    return one.is_resident() && one.is_catching_up() && !is_new_child(one.id());
  });
  return behind ? status::Condition::kCatchingUp : status::Condition::kReady;
}

std::optional<status::Condition> Readiness::redundancy() const {
  const auto lacks_vote = [&](const Partition& one) {
    const auto group = KVORUM_MUTANT(kReadyWithoutPlacedVote) ? kMetaPartition : one.id();
    const bool should_vote = has_node(deps_.groups.wanted_voters(group), deps_.runtime.self());
    return should_vote && one.is_resident() && !one.raft().has_committed_vote();
  };
  if (deps_.partitions.any(lacks_vote)) {
    return status::Condition::kNoVote;
  }
  if (deps_.fencing.in_doubt()) {
    return status::Condition::kInDoubt;
  }
  if (is_refilling()) {
    return status::Condition::kRefilling;
  }
  if (lacks_missed_writes()) {
    return status::Condition::kCatchingUp;
  }
  has_linked_ = has_linked_ || !lacks_first_link();
  return has_linked_ ? std::nullopt : std::optional(status::Condition::kNoLink);
}

// Whether a voter is running, and this node has had no link to it since its start, for example
// because a DNS cache has its old address. The two could not form a majority without the leader.
bool Readiness::lacks_first_link() const {
  const auto& peers = deps_.membership.peers();
  const auto is_unlinked = [&](NodeId voter) {
    const bool was_linked = peers.contains(voter) && peers.at(voter).hello.node == voter;
    return voter != deps_.runtime.self() && !was_linked && may_be_running(voter);
  };
  return std::ranges::any_of(deps_.metadata.voters(), is_unlinked) ||
         deps_.partitions.any([&](const Partition& one) {
           const auto& config = one.raft().config();
           return config.placement != 0 && one.is_resident() &&
                  std::ranges::any_of(config.voters, is_unlinked);
         });
}

// Whether messages have failed to pass in either direction for so long that load is not the cause.
// By then, Raft has forgotten a leader that is dead or frozen.
bool Readiness::has_lost(NodeId peer) const {
  const auto limit = kUnreadySilence + 2 * deps_.runtime.options().election_timeout;
  // A node that has not reported recently has stood still, and knows nothing about that time.
  return !deps_.peers.is_reachable(peer) && deps_.peers.silent_for(peer) >= limit &&
         deps_.staleness.report_of(deps_.runtime.self()) != nullptr &&
         !KVORUM_MUTANT(kReadyUnheard);
}

// Whether the peer evidently runs, so that another node may be able to use it.
bool Readiness::answers_others(NodeId peer) const {
  return deps_.peers.contact(peer) == Contact::kInboundOnly ||
         std::ranges::any_of(deps_.membership.connected_nodes(), [&](NodeId other) {
           return deps_.peers.answers(other) && deps_.peers.are_linked(other, peer);
         });
}

// Whether a replica on this node knows no leader, or one that does not hear it. A node may have no
// replica of a placed keyspace, so group 0 then counts too.
bool Readiness::lacks_leader(const Keyspace& keyspace) const {
  return deps_.partitions.any([&](const Partition& one) {
    const bool counts = one.id() == kMetaPartition ? keyspace.is_placed() : keyspace.has(one.id());
    const auto leader = one.raft().leader();
    return counts && one.is_resident() && (leader ? has_lost(leader) : !is_new_child(one.id()));
  });
}

// Whether this node has nowhere to forward a partition's commands, although one of its replicas is
// running. A partition that is down for everybody does not count: no other node would do better,
// and all would be taken out of service.
bool Readiness::lacks_host(PartitionId id, bool needs_leader) const {
  if (deps_.partitions.find(id) != nullptr) {
    return false;
  }
  const auto* group = deps_.groups.find(id);
  const bool needs_detour =
      needs_leader && group != nullptr && has_lost(group->leader) && answers_others(group->leader);
  const auto is_host = [&](NodeId node) {
    return deps_.groups.report_of(node) != nullptr && !has_lost(node) &&
           (!needs_detour || deps_.peers.are_linked(node, group->leader));
  };
  const auto replicas = deps_.groups.complete_holders(id);
  return std::ranges::none_of(replicas, is_host) &&
         std::ranges::any_of(replicas, [this](NodeId node) { return may_be_running(node); });
}

// The reports of the followers count too, because this node may be the leader.
bool Readiness::may_be_running(NodeId voter) const {
  const auto leader = deps_.partitions.group0().raft().leader();
  return std::ranges::any_of(deps_.membership.connected_nodes(), [&](NodeId peer) {
    const auto* report = deps_.staleness.report_of(peer);
    if (report == nullptr) {
      return deps_.peers.answers(peer) && (peer == leader || leader == deps_.runtime.self());
    }
    const auto links = status::decode_summary(report->summary).links;
    return std::ranges::any_of(
        links, [&](const status::Link& link) { return link.to == voter.value() && link.up; });
  });
}

// Whether writes from the time that this node was down may still be on their way. A leaderless
// replica that is down is not awaited, unless this node is the one that is out of contact.
bool Readiness::lacks_missed_writes() const {
  const bool is_in_contact = deps_.partitions.group0().raft().leader() != NodeId();
  return std::ranges::any_of(deps_.staleness.awaited(), [&](const LagTracker::StreamId& stream) {
    const auto& [partition, source] = stream;
    const bool is_ordered = source == NodeId();
    return is_ordered || !is_in_contact ||
           (deps_.membership.is_up(source) && deps_.leaderless.core().has_data(partition));
  });
}

// Two cases do not count, because they can affect all nodes at once: a partition that is still
// being moved here, and one that has no running replica to refill from.
bool Readiness::is_refilling() const {
  const auto& core = deps_.leaderless.core();
  const auto is_up = [this](NodeId node) { return deps_.membership.is_up(node); };
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (!keyspace.leaderless()) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      if (core.has_data(id) && !core.refilled(id) &&
          std::ranges::any_of(deps_.groups.holders(id), is_up)) {
        return true;
      }
    }
  }
  return false;
}

status::Readiness Readiness::collect() const {
  const auto reads = state(false);
  const bool is_asked = reads == status::Condition::kReady && !KVORUM_MUTANT(kReadyWithoutVote);
  if (is_asked && deps_.bootstrap.awaits_founder()) {
    return {reads, state(true), status::Condition::kNotFormed};
  }
  return {reads, state(true), is_asked ? redundancy() : std::nullopt};
}

status::Condition Readiness::leaderless_state(const Keyspace& keyspace, bool write) const {
  if (!deps_.fencing.check_doubt()) {
    return status::Condition::kInDoubt;
  }
  const auto met = deps_.levels.resolve(keyspace, std::nullopt, write);
  // A frozen replica still counts, because no other node would do better.
  const auto counts = [this](NodeId node) {
    return deps_.membership.reaches(node) && !(has_lost(node) && answers_others(node));
  };
  const auto has_quorum = [&](PartitionId id) {
    const std::size_t needed = write ? met->w : met->r;
    return status::QuorumRule{deps_.groups.complete_holders(id), needed}.is_met(counts);
  };
  const auto ids = partitions_of(keyspace);
  return met && std::all_of(ids.begin(), ids.end(), has_quorum) ? status::Condition::kReady
                                                                : status::Condition::kNoQuorum;
}

}  // namespace kvorum::node
