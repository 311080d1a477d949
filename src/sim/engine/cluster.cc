#include "sim/engine/cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/control/members/member_plan.h"
#include "raft/raft.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

constexpr Duration kClientDelayMin = std::chrono::microseconds(5);  // longer than any burst lasts
constexpr Duration kClientDelayMean = std::chrono::microseconds(20);
constexpr Duration kClientKeepAlive = 10s;  // until a client notices a machine that never returns

}  // namespace

Cluster::Cluster(const Options& options, const Trace::Sink& sink, Audience& audience)
    : options_(options),
      audience_(audience),
      trace_(sink),
      network_(events_, *this, options_),
      watch_(servers_, ordered_partitions(options),
             [this](const char* invariant, const std::string& why) {
               fail(Failure::kSafety, invariant, why);
             }) {
  for (std::uint32_t id = 1; id <= options.nodes; ++id) {
    ServerHost& host = *this;
    servers_.emplace(NodeId(id),
                     std::make_unique<Server>(NodeId(id), options_, events_, trace_, host));
  }
  learn_partitions(table_);
}

void Cluster::start(NodeId node) {
  auto& server = *servers_.at(node);
  if (server.running() || !server.in_service()) {
    return;
  }
  server.start();
  if (server.running()) {
    if (!server.lists_alone()) {  // else it is no part of this cluster
      watch_.started(server, events_.now());
      audience_.started(server);
    }
    network_.started(node);
  }
}

void Cluster::kill(NodeId node) {
  if (running(node)) {
    servers_.at(node)->crash(false);
    network_.crashed(node, false);
  }
}

void Cluster::destroy(NodeId node) {
  auto& server = *servers_.at(node);
  trace_.event(events_.now(), "destroy", node.value());
  if (server.running()) {
    server.crash(true);
    network_.crashed(node, true);
  }
  server.retire();
  destroyed_.push_back(node);
  audience_.retired(server);
  events_.after(kClientKeepAlive, [this, node] {
    for (const auto& [conn, route] : routes_) {
      if (route.node == node) {
        hang_up(ConnId(conn));
      }
    }
  });
}

void Cluster::stop(NodeId node) {
  freeze(node, false);
  servers_.at(node)->stop();
}

void Cluster::fault(const FaultCommand& command) {
  if (command.verb == FaultCommand::Verb::kRule && command.kind == FaultKind::kRate) {
    return servers_.at(command.a)->set_clock_rate(command.percent);
  }
  for (const auto& [id, server] : servers_) {
    if (command.verb == FaultCommand::Verb::kHeal && command.covers(id, id)) {
      server->set_clock_rate(ScaledClock::kFullRate);
    }
  }
  network_.fault(command);
}

void Cluster::freeze(NodeId node, bool on) { servers_.at(node)->freeze(on); }

void Cluster::on_turn(NodeId node, const node::Output& out) {
  auto& server = *servers_.at(node);
  timestamps_.on_wall_clock(server.clock().now(now()).wall, now());
  if (!server.lists_alone()) {
    learn_members(server);
    watch_.turn(server, out, events_.now());
    audience_.turned(server);
  }
}

void Cluster::learn_members(const Server& server) {
  const auto& group0 = *server.node().machine(kMetaPartition);
  if (const auto written = group0.version_of(kKeyspacesRowKey); written > table_written_) {
    table_written_ = written;
    auto newer = decode_keyspaces(group0.get(kKeyspacesRowKey).value_or(Bytes())).value_or(table_);
    const auto before = std::exchange(table_, std::move(newer));
    learn_partitions(table_);
    learn_switches(before);
  }
}

// Each table builds on one that a node has applied, so `before` is the one with the parents.
void Cluster::learn_switches(const KeyspaceTable& before) {
  for (const auto& keyspace : before.keyspaces) {
    if (!keyspace.split || !keyspace.split->is_running() ||
        table_.successor_of(keyspace.first_partition) == nullptr) {
      continue;
    }
    for (const auto parent : partitions_of(keyspace)) {
      const auto children = children_of(keyspace, parent);
      auto voters = nodes_in_service();
      std::erase_if(voters, [&](NodeId node) { return !votes(node, children[0]); });
      watch_.on_switch(parent, children, voters);
    }
  }
}

void Cluster::learn_partitions(const KeyspaceTable& table) {
  const auto* main = table.find(KeyspaceId());
  main_partitions_ = main != nullptr && !main->leaderless()
                         ? partitions_of(*main)
                         : PartitionRange(PartitionId(1), ordered_partitions(options_));
  partitions_ = {kMetaPartition};
  for (const auto id : main_partitions_) {
    partitions_.push_back(id);
  }
  for (const auto& keyspace : table.keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      if (!keyspace.leaderless() && &keyspace != main) {
        partitions_.push_back(id);
      }
    }
  }
  for (const auto id : partitions_) {
    watch_.add(id);
  }
}

std::map<PartitionId, Instant> Cluster::on_recovery(const KeyspaceTable& table) {
  table_ = table;
  table_written_ = {};
  learn_partitions(table_);
  return watch_.on_recovery(table);
}

void Cluster::on_restored(const KeyspaceTable& table) {
  learn_partitions(table);
  for (const auto& [id, server] : servers_) {
    watch_.on_restored(*server);
  }
}

void Cluster::exited(NodeId node, bool disk_damaged) {
  network_.crashed(node, false);
  if (!servers_.at(node)->in_service()) {
    audience_.retired(*servers_.at(node));
  }
  audience_.exited(node, disk_damaged);
}

std::optional<NodeId> Cluster::leader(PartitionId partition) const {
  std::optional<NodeId> leader;
  Term newest;
  for (const auto& [id, server] : servers_) {
    const auto* group = server->running() ? server->node().group(partition) : nullptr;
    if (group != nullptr && group->role() == raft::Role::kLeader && group->term() >= newest) {
      newest = group->term();
      leader = id;
    }
  }
  return leader;
}

std::vector<NodeId> Cluster::nodes_in_service() const {
  std::vector<NodeId> nodes;
  for (const auto& [id, server] : servers_) {
    if (server->in_service()) {
      nodes.push_back(id);
    }
  }
  return nodes;
}

void Cluster::fail(Failure failure, const char* kind, const std::string& why) {
  const bool is_ignored = failure == Failure::kSafety && options_.audit == kAuditAlone;
  if (failure_ == Failure::kNone && !is_ignored) {
    failure_ = failure;
    kind_ = kind;
    why_ = failure == Failure::kSafety ? kind_ + ": " + why : why;
    trace_.text(events_.now(), "FAILED", 0, why_);
  }
}

void Cluster::fail_like(const Cluster& other, const std::string& prefix) {
  if (failure_ == Failure::kNone && other.failure_ != Failure::kNone) {
    failure_ = other.failure_;
    kind_ = other.kind_;
    why_ = prefix + other.why_;
  }
}

bool Cluster::connect(NodeId node, std::uint64_t conn, ConnHandler handler, node::Door door) {
  auto& server = *servers_.at(node);
  if (!server.running()) {
    return false;
  }
  routes_.try_emplace(
      conn, Route{node, std::move(handler), chance_of(options_.seed, "client delay", conn)});
  server.connect(ConnId(conn), door);
  return true;
}

void Cluster::request(std::uint64_t conn, Bytes bytes) {
  auto& route = routes_.at(conn);
  const auto takes = kClientDelayMin + draw_exponential(route.delays, kClientDelayMean);
  route.last_in = std::max(route.last_in, events_.now() + takes);
  // A client that leaves does not take back what it has sent.
  events_.at(route.last_in, [this, conn, node = route.node, bytes = std::move(bytes)]() mutable {
    servers_.at(node)->request(ConnId(conn), std::move(bytes));
  });
}

void Cluster::disconnect(std::uint64_t conn) {
  const auto route = routes_.at(conn);
  routes_.erase(conn);
  events_.at(std::max(route.last_in, events_.now()),
             [this, node = route.node, conn] { servers_.at(node)->disconnect(ConnId(conn)); });
}

void Cluster::close_all_connections() {
  for (const auto& [conn, route] : routes_) {
    servers_.at(route.node)->disconnect(ConnId(conn));
    hang_up(ConnId(conn));
  }
}

void Cluster::reply(ConnId conn, Bytes bytes) {
  const auto found = routes_.find(conn.value());
  if (found == routes_.end()) {
    return;
  }
  auto& route = found->second;
  if (route.handler.on_sent) {
    route.handler.on_sent(bytes);
  }
  route.last_out =
      std::max(route.last_out, events_.now() + draw_exponential(route.delays, kClientDelayMean));
  events_.at(route.last_out, [this, conn, bytes = std::move(bytes)] {
    if (const auto open = routes_.find(conn.value()); open != routes_.end()) {
      const auto on_received = open->second.handler.on_received;  // which may disconnect
      on_received(bytes);
    }
  });
}

void Cluster::hang_up(ConnId conn) {
  const auto found = routes_.find(conn.value());
  if (found == routes_.end()) {
    return;
  }
  const auto at = std::max(found->second.last_out, events_.now());
  events_.at(at, [this, conn] {
    if (const auto closed = routes_.extract(conn.value())) {
      closed.mapped().handler.on_closed();
    }
  });
}

const Placement* Cluster::placement(PartitionId id) const {
  const auto* keyspace = placed_keyspace(table_, id);
  return keyspace != nullptr ? &keyspace->placement : nullptr;
}

PartitionId Cluster::partition_of(ByteView keyspace, ByteView key) const {
  const auto* found = table_.find(keyspace);
  return found != nullptr ? found->partition_of(slot_of(key)) : PartitionId();
}

bool Cluster::votes(NodeId node, PartitionId id) const {
  if (const auto* placed = placed_keyspace(table_, id)) {
    return has_node(placed->placement.replicas[placed->ordinal(id)], node);
  }
  return members().version == 0 ? node.value() <= kMaxVoters : has_node(members().voters(), node);
}

std::string Cluster::unrest() const {
  for (const auto& [id, server] : servers_) {
    if (server->in_service() && !server->running()) {
      return fmt::format("node {} is down", id.value());
    }
    if (server->in_service() && members().is_removed(id)) {
      return fmt::format("node {} was removed, and runs", id.value());
    }
  }
  if (members().version != 0 && node::is_changing(table_)) {
    return "the membership still changes: " + encode(table_);
  }
  for (const auto id : partitions_) {
    if (auto why = unrest(id); !why.empty()) {
      return why;
    }
  }
  return {};
}

std::string Cluster::unrest(PartitionId id) const {
  std::size_t leaders = 0;
  const kv::Machine* first = nullptr;
  for (const auto& [node, server] : servers_) {
    if (!server->in_service()) {
      continue;
    }
    const auto* group = server->node().group(id);
    const auto* machine = server->node().machine(id);
    if (placement(id) != nullptr && !votes(node, id)) {
      if (group != nullptr || server->store().log(id).value_or(store::LogExtent()).last) {
        return fmt::format("node {} still has partition {}", node.value(), id.value());
      }
      continue;
    }
    if (group == nullptr) {
      return fmt::format("node {} does not have partition {}", node.value(), id.value());
    }
    if (server->node().writes(id)) {
      return fmt::format("node {} waits for its writes of partition {}", node.value(), id.value());
    }
    if (votes(node, id) != group->votes()) {
      return fmt::format("node {} has {} vote in partition {}", node.value(),
                         group->votes() ? "a" : "no", id.value());
    }
    if (const auto* placed = placed_keyspace(table_, id);
        placed != nullptr &&
        (group->config().voters != placed->placement.replicas[placed->ordinal(id)] ||
         !group->config().learners.empty())) {
      return fmt::format("partition {} has other members than its placement", id.value());
    }
    leaders += group->role() == raft::Role::kLeader ? 1 : 0;
    first = first == nullptr ? machine : first;
    if (group->last_index() != group->commit() || machine->applied() != group->commit() ||
        machine->applied() != first->applied() || machine->digest() != first->digest()) {
      return fmt::format(
          "node {} has {} entries of partition {}, {} of them committed and {} applied, digest "
          "{:016x}; the first node has applied {}, digest {:016x}",
          node.value(), group->last_index().value(), id.value(), group->commit().value(),
          machine->applied().value(), machine->digest(), first->applied().value(), first->digest());
    }
  }
  return leaders == 1 ? std::string()
                      : fmt::format("partition {} has {} leaders", id.value(), leaders);
}

}  // namespace kvorum::sim
