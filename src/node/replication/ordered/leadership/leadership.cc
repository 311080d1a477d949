#include "node/replication/ordered/leadership/leadership.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "model/cluster/meta.h"
#include "model/cluster/peer_command.h"
#include "model/keyspaces/keyspace.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/forming.h"
#include "node/base/options.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

// The voters that Raft accepts as the target of a transfer, with the longest log first.
std::vector<NodeId> transfer_targets(const raft::Raft& group) {
  auto peers = group.progress();
  std::ranges::stable_sort(peers, std::greater(), &raft::Progress::match);
  std::vector<NodeId> targets;
  for (const auto& peer : peers) {
    if (peer.voter && peer.trusted && !peer.lost_data) {
      targets.push_back(peer.node);
    }
  }
  return targets;
}

}  // namespace

Result<PartitionScope> Leadership::candidates(const Keyspace& keyspace) const {
  if (!keyspace.is_placed()) {
    return deps_.quarantine.replicas(keyspace);
  }
  std::vector<PartitionId> voting;
  for (const auto& [id, replica] : deps_.partitions) {
    if (keyspace.has(id) && replica->is_resident() && replica->raft().votes()) {
      voting.push_back(id);
    }
  }
  if (voting.empty()) {
    const auto id = keyspace.first_partition;
    return fail(ErrorCode::kRefused,
                "this node has no voting replica of keyspace '{}'; for partition {}, send KV.LEAD "
                "to one of {}",
                keyspace.name, id.value(),
                name_nodes(deps_.groups.holders(id, Residence::kResident)));
  }
  return deps_.quarantine.replicas(keyspace, voting);
}

Result<void> Leadership::request_keyspace(const Session& session) {
  if (deps_.keyspaces.of(session) == nullptr) {
    return std::unexpected(deps_.keyspaces.missing());
  }
  const auto& keyspace = *deps_.keyspaces.of(session);
  if (keyspace.leaderless()) {
    return fail(ErrorCode::kRefused, "a leaderless keyspace has no leader");
  }
  if (deps_.balancer.has_stalled_recently(deps_.runtime.self())) {
    return fail(ErrorCode::kRefused,
                "this node's disk has stalled; it can lead once the disk has worked for {} s",
                LeaderBackoff::kPreferenceWait / 1s);
  }
  const auto replicas = candidates(keyspace);
  if (!replicas) {
    return std::unexpected(replicas.error());
  }
  std::map<NodeId, std::vector<PartitionId>> leaders;
  for (const auto* replica : replicas->all()) {
    const auto leader = replica->raft().leader();
    if (!leader) {
      return std::unexpected(deps_.groups.no_leader(replica->id()));
    }
    if (replica->loader() != nullptr) {
      return fail(ErrorCode::kRefused, "this node can lead once it has loaded partition {}",
                  replica->id().value());
    }
    deps_.balancer.pin(*replica);
    if (leader != deps_.runtime.self()) {
      leaders[leader].push_back(replica->id());
    }
  }
  const auto encoded = encode_message(LeadMessage());
  for (auto& [node, partitions] : leaders) {
    deps_.queries.ask(session.id, Query{deps_.runtime.self(), node, 0, keyspace.id,
                                        std::move(partitions), encoded});
  }
  return {};
}

void Leadership::on_leader_unreachable(PartitionId id) {
  const auto* of = id == kMetaPartition ? deps_.metadata.keyspaces().find(KeyspaceId())
                                        : deps_.metadata.keyspace_of(id);
  const auto* replica = deps_.partitions.find(id);
  if (replica == nullptr || of == nullptr || replica->loader() != nullptr ||
      deps_.balancer.has_stalled_recently(deps_.runtime.self())) {
    return;
  }
  const auto leader = replica->raft().leader();
  if (!deps_.balancer.is_better_linked(id, leader)) {
    return;
  }
  deps_.runtime.log(LogLevel::kInfo,
                    fmt::format("partition {}: some nodes cannot reach the leader, node {}; this "
                                "node reaches them, and requests a leadership transfer",
                                id.value(), leader.value()));
  auto encoded = encode_message(LeadMessage());
  deps_.queries.tell(Query{deps_.runtime.self(), leader, 0, of->id, {id}, std::move(encoded)});
}

std::int64_t Leadership::transfer(const Query& query) {
  std::int64_t count = 0;
  for (const auto id : query.partitions) {
    auto* partition = deps_.partitions.find(id);
    if (partition != nullptr && partition->raft().role() == raft::Role::kLeader) {
      partition->mutable_raft().transfer(query.from, deps_.runtime.now());
      ++count;
    }
  }
  return count;
}

void Leadership::transfer_all() {
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->raft().role() == raft::Role::kLeader) {
      partition->mutable_raft().transfer(
          deps_.balancer.choose_successor(id, transfer_targets(partition->raft())),
          deps_.runtime.now());
    }
  }
}

bool Leadership::leads_others() const {
  return deps_.partitions.any([](const Partition& partition) {
    return partition.raft().role() == raft::Role::kLeader &&
           partition.raft().config().voters.size() > 1;
  });
}

void LeadRequest::reply(Session& session) {
  for (const auto& asked : queries_.take(session.id)) {
    if (!asked.answer || asked.answer->refused) {
      return sessions_.reply(session).error(
          {ErrorCode::kNoLeader,
           fmt::format("node {} did not transfer leadership: {}", asked.query.to.value(),
                       asked.answer ? asked.answer->reply : "silent")});
    }
  }
  sessions_.reply(session).status("OK");
}

}  // namespace kvorum::node
