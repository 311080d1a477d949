#include "sim/invariants/placement_probes.h"

#include <fmt/format.h>

#include <algorithm>

#include "health/decode.h"
#include "model/keyspaces/partitions.h"
#include "raft/raft.h"
#include "sim/engine/errors.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {
namespace {

constexpr Duration kProbePause = 100ms;  // mean

bool lacks_placed_vote(const Server& server) {
  for (const auto& keyspace : server.table().keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      if (!keyspace.is_placed() ||
          keyspace.placement.residence(keyspace.ordinal(id), server.id()) != Residence::kResident) {
        continue;
      }
      if (const auto* group = server.node().group(id); group == nullptr || !group->votes()) {
        return true;
      }
    }
  }
  return false;
}

bool costs_majority(const Cluster& cluster, const Server& asked,
                    const std::vector<NodeId>& stopping) {
  const auto stops = [&](NodeId node) { return has_node(stopping, node); };
  const auto remains = [&](NodeId node) { return !stops(node) && cluster.running(node); };
  const auto is_lost = [&](const std::vector<NodeId>& voters) {
    return std::ranges::any_of(voters, stops) &&
           2 * std::ranges::count_if(voters, remains) <= std::ssize(voters);
  };
  const auto& table = asked.table();
  return is_lost(table.members.voters()) ||
         std::ranges::any_of(table.keyspaces, [&](const Keyspace& one) {
           return one.is_placed() && std::ranges::any_of(one.placement.replicas, is_lost);
         });
}

}  // namespace

void PlacementProbes::start() {
  if (options_.placed == 0 || stopping_) {
    return;
  }
  for (const auto& [id, server] : cluster_.servers()) {
    if (server->running() && lacks_placed_vote(*server)) {
      probe_readiness(*server);
    }
  }
  probe_level();
  if (options_.zones > 0) {
    probe_stop();
  }
  cluster_.events().after(draw_exponential(random_, kProbePause), [this] { start(); });
}

void PlacementProbes::on_iteration(const Server& server) {
  for (auto& probe : open_) {
    probe.has_held = probe.has_held && (probe.node != server.id() || probe.condition(server));
  }
  // A recovery places partitions on whatever has survived.
  if (options_.placed != 0 && options_.lose_majority_ms == 0 && server.running()) {
    follow_copies(server);
  }
}

void PlacementProbes::follow_copies(const Server& server) {
  const auto votes_at = [](const Server& at, PartitionId id, NodeId node) {
    const auto* const group = at.running() ? at.node().group(id) : nullptr;
    return group != nullptr && group->role() == raft::Role::kLeader &&
           has_node(group->config().voters, node);
  };
  std::erase_if(incomplete_,
                [&](const auto& copy) { return votes_at(server, copy.first, copy.second); });
  for (const auto& keyspace : server.table().keyspaces) {
    const auto& placement = keyspace.placement;
    if (!keyspace.is_placed() || placement.number <= numbers_[keyspace.first_partition]) {
      continue;
    }
    numbers_[keyspace.first_partition] = placement.number;
    for (const auto id : partitions_of(keyspace)) {
      const auto i = keyspace.ordinal(id);
      for (const auto node : placement.holders(i, Residence::kResident)) {
        if (incomplete_.contains({id, node})) {
          cluster_.fail(Failure::kSafety, "a resident replica is complete",
                        fmt::format("node {} has had no vote in partition {} since its copy began",
                                    node.value(), id.value()));
        }
      }
      for (const auto node : placement.holders(i, Residence::kArriving)) {
        if (cluster_.running(node) && cluster_.servers().at(node)->node().group(id) == nullptr) {
          incomplete_.emplace(id, node);
        }
      }
    }
  }
}

void PlacementProbes::check() {
  for (const auto& [id, server] : cluster_.servers()) {
    if (options_.preview == 0 && server->running() && server->hello().version == kPreviewVersion) {
      cluster_.fail(Failure::kSafety, "the preview version needs --preview",
                    fmt::format("node {} is at version {}", id.value(), kPreviewVersion));
    }
  }
}

void PlacementProbes::ask(const Server& server, const Caller::Args& args,
                          const Condition& condition, const Caller::Done& done) {
  const auto probe = open_.insert(open_.end(), {server.id(), condition, condition(server)});
  caller_.call({server.id()}, args, [this, probe, done](const wire::Reply& reply) {
    probe->has_held ? done(reply) : void();
    open_.erase(probe);
  });
}

void PlacementProbes::probe_readiness(const Server& server) {
  ask(server, {"KV.READY"}, lacks_placed_vote, [this, &server](const wire::Reply& reply) {
    if (!reply.is_error() && status::decode_readiness(reply.text).is_ready()) {
      cluster_.fail(Failure::kSafety, "a ready node has its votes",
                    fmt::format("node {} lacks one in a placed partition", server.id().value()));
    }
  });
}

void PlacementProbes::probe_stop() {
  const auto asked = caller_.any_node(stop_random_);
  const auto first = caller_.any_node(stop_random_);
  const std::vector nodes{first,
                          stop_random_.chance(1, 2) ? first : caller_.any_node(stop_random_)};
  if (!cluster_.running(asked)) {
    return;
  }
  ask(
      *cluster_.servers().at(asked),
      {"KV.MEMBERS", "CANSTOP", std::to_string(nodes[0].value()), std::to_string(nodes[1].value())},
      [this, nodes](const Server& server) { return costs_majority(cluster_, server, nodes); },
      [this, nodes](const wire::Reply& reply) {
        const auto& verdict = field_of(reply, "verdict").text;
        counts_["stops refused"] += verdict == "no" ? 1 : 0;
        if (verdict == "yes") {
          cluster_.fail(Failure::kSafety, "can-stop keeps every majority",
                        fmt::format("nodes {} may stop", join_nodes(nodes)));
        }
      });
}

void PlacementProbes::probe_level() {
  const auto ids = cluster_.main_partitions();
  const auto lists = cluster_list_keys(static_cast<std::uint32_t>(ids.size()));
  const auto i = static_cast<std::uint32_t>(random_.below(lists.size()));
  const auto asked = options_.forwarding != 0 ? caller_.any_node(random_) : cluster_.leader(ids[i]);
  if (!asked || !cluster_.running(*asked)) {
    return;
  }
  const bool asks_three = random_.chance(1, 2);
  const auto must_refuse = [ids, i, asks_three](const Server& server) {
    const auto sets = asks_three ? server.placement(ids[i]).replicas : Placement::Sets();
    return !sets.empty() && sets[i].size() == 3;
  };
  ask(*cluster_.servers().at(*asked),
      {"KV.AT", asks_three ? "w=3" : "w=2", "SET", lists[i] + "expiring", "1", "PX", "500"},
      must_refuse, [this, node = *asked](const wire::Reply& reply) {
        counts_["levels refused"] += has_code(reply, ErrorCode::kLevel) ? 1 : 0;
        if (!reply.is_error()) {
          cluster_.fail(Failure::kSafety, "levels count the replicas",
                        fmt::format("node {} accepts w=3 with three replicas", node.value()));
        }
      });
}

const LoadType kPlacementProbes = {.create = create_load<PlacementProbes>};

}  // namespace kvorum::sim
