#include "sim/invariants/leases.h"

#include <fmt/format.h>

#include <algorithm>

#include "raft/raft.h"

namespace kvorum::sim {
namespace {

FaultCommand one_way_rule(FaultKind kind, NodeId from, NodeId to) {
  FaultCommand rule;
  rule.verb = FaultCommand::Verb::kRule;
  rule.kind = kind;
  rule.a = from;
  rule.b = to;
  rule.oneway = true;
  rule.lasts = 1s;
  return rule;
}

const raft::Raft* group_of(const Server& server, PartitionId id) {
  return server.running() && !server.lists_alone() ? server.node().group(id) : nullptr;
}

// Null unless the server leads the partition of the cluster.
const raft::Raft* group_led_by(const Server& server, PartitionId id) {
  const auto* group = group_of(server, id);
  return group != nullptr && group->role() == raft::Role::kLeader ? group : nullptr;
}

}  // namespace

void Leases::on_iteration(const Server& server) {
  if (options_.lease_percent > 0) {
    check_leader(server);
  }
  if (options_.leaseholders_ms > 0) {
    for (const auto id : cluster_.partitions()) {
      if (group_of(server, id) != nullptr) {
        check_leaseholders(id);
      }
    }
  }
}

void Leases::report(Outcome& outcome) {
  if (leaseholders_checked_ > 0) {
    outcome.counts["follower leases checked"] = leaseholders_checked_;
  }
}

void Leases::check_leader(const Server& server) {
  for (const auto id : cluster_.partitions()) {
    const auto* group = group_led_by(server, id);
    if (group == nullptr) {
      continue;
    }
    for (const auto& [node, other] : cluster_.servers()) {
      const auto* old = group_led_by(*other, id);
      if (old != nullptr && old->term() < group->term() &&
          old->has_lease(other->clock().now(cluster_.now()).mono)) {
        cluster_.fail(Failure::kSafety, "a lease excludes other leaders",
                      fmt::format("partition {}: node {} leads term {} while node {} has a lease "
                                  "from term {}",
                                  id.value(), server.id().value(), group->term().value(),
                                  node.value(), old->term().value()));
      }
    }
  }
}

void Leases::check_leaseholders(PartitionId id) {
  const auto [index, term] = cluster_.watch().last_committed(id);
  for (const auto& [node, server] : cluster_.servers()) {
    const auto* group = group_of(*server, id);
    if (group == nullptr || !group->has_follower_lease(server->clock().now(cluster_.now()).mono)) {
      continue;
    }
    ++leaseholders_checked_;
    if (group->last_index() < index || group->last_term() < term) {
      cluster_.fail(Failure::kSafety, "a leaseholder has every committed entry",
                    fmt::format("partition {}: entry {} of term {} is committed, and node {} has a "
                                "lease with a log that ends at entry {} of term {}",
                                id.value(), index.value(), term.value(), node.value(),
                                group->last_index().value(), group->last_term().value()));
    }
  }
}

// The cluster refuses it without the version, and for a leaderless keyspace.
void Leases::change_leaseholders() {
  const auto& keyspaces = cluster_.table().keyspaces;
  if (keyspaces.empty()) {
    return;
  }
  const auto& keyspace = keyspaces[random_.chance(2, 3) ? 0 : random_.below(keyspaces.size())];
  if (!keyspace.follower_leases || random_.chance(1, 4)) {
    caller_.call({caller_.any_node(random_)},
                 {"KV.KEYSPACE", "ALTER", keyspace.name,
                  keyspace.follower_leases ? "leaseholders=leader" : "leaseholders=all"},
                 [](const wire::Reply&) {});
  }
}

void Leases::start() {
  if (options_.leaseholders_ms > 0) {
    repeat(options_.leaseholders_ms * 1ms, [this] { change_leaseholders(); });
  }
  if (options_.lease_fault_ms > 0) {
    repeat(options_.lease_fault_ms * 1ms, [this] { inject_fault(); });
  }
}

void Leases::inject_fault() {
  const auto& partitions = cluster_.partitions();
  if (partitions.empty()) {
    return;
  }
  const auto id = partitions[random_.below(partitions.size())];
  const auto leader = cluster_.leader(id);
  if (!leader) {
    return;
  }
  auto followers = cluster_.servers().at(*leader)->node().group(id)->config().voters;
  std::erase(followers, *leader);
  if (followers.empty()) {
    return;
  }
  std::swap(followers.front(), followers[random_.below(followers.size())]);
  const auto kind = random_.below(4);
  if (kind == 0) {
    delay_replies(*leader);
  } else if (kind == 1) {
    transfer(*leader, followers.front());
  } else {
    restart_voters(*leader, followers);
  }
}

// The last replies reach the leader shortly before its followers elect another.
void Leases::delay_replies(NodeId leader) {
  ++counts_["lease: late replies"];
  delay_messages(leader, (options_.election_ms - options_.heartbeat_ms) * 1ms * 9 / 10);
  cluster_.events().after(options_.election_ms * 1ms,
                          [this, leader] { drop_messages(leader, NodeId()); });
}

// A minority stops hearing the leader. When it is about to ask for votes, the voters that have kept
// the lease alive restart, and forget their promises.
void Leases::restart_voters(NodeId leader, const std::vector<NodeId>& followers) {
  ++counts_["lease: restarts"];
  const auto timeout_ms = static_cast<std::uint64_t>(options_.election_ms);
  const auto wait = static_cast<std::int64_t>(timeout_ms + random_.below(timeout_ms / 2)) * 1ms;
  for (std::size_t i = 0; i < followers.size(); ++i) {
    const auto node = followers[i];
    if (i < followers.size() / 2) {
      drop_messages(leader, node);
      continue;
    }
    cluster_.events().after(wait, [this, leader, node] {
      if (!stopping_ && cluster_.running(node)) {
        drop_messages(leader, node);
        cluster_.kill(node);
        cluster_.start(node);
      }
    });
  }
}

// The delay is short enough to keep the lease, and longer than the target's election.
void Leases::transfer(NodeId leader, NodeId target) {
  ++counts_["lease: transfers"];
  delay_messages(leader, 50ms);
  caller_.call({target}, {"KV.LEAD"}, [](const wire::Reply&) {});
}

void Leases::drop_messages(NodeId from, NodeId to) {
  cluster_.trace().event(cluster_.now(), "drop messages", from.value(), to.value());
  cluster_.fault(one_way_rule(FaultKind::kMute, from, to));
}

void Leases::delay_messages(NodeId to, Duration delay) {
  cluster_.trace().event(cluster_.now(), "delay messages", to.value());
  auto rule = one_way_rule(FaultKind::kDelay, NodeId(), to);
  rule.delay = delay;
  cluster_.fault(rule);
}

const LoadType kLeases = {.create = create_load<Leases>};

}  // namespace kvorum::sim
