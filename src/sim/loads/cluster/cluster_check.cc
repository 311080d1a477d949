// What ClusterLoad checks when the cluster is at rest.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "kv/machine/machine.h"
#include "sim/invariants/census.h"
#include "sim/loads/cluster/cluster_load.h"
#include "sim/loads/cluster/list_history.h"
#include "sim/loads/cluster/slot_map.h"

namespace kvorum::sim {
namespace {

constexpr Duration kLastPipelineTimeout = 60s;
constexpr std::uint64_t kLastPipelineDepth = 200;

}  // namespace

void ClusterLoad::check() {
  if (clients_.empty()) {
    return;
  }
  const auto node = caller_.any_node(clients_.front().random);
  for (auto& client : clients_) {
    check_pipeline(client);
  }
  check_memory();
  for (auto& client : clients_) {
    disconnect(client);
  }
  check_histories(node);
  if (clients_.front().is_ordinary) {
    return;  // the nodes have no Cluster port
  }
  if (const auto why = repeat_at_rest(caller_, [&] { return compare_masters(node); });
      !why.empty()) {
    cluster_.fail(Failure::kSafety, "the masters divide the keyspace", why);
  }
}

void ClusterLoad::check_pipeline(Client& client) {
  const auto error = repeat_at_rest(caller_, [&] {
    begin_pipeline(client, kLastPipelineDepth, true);
    if (!caller_.run_until(kLastPipelineTimeout, [&] { return !clients_.is_running(client); })) {
      cluster_.fail(Failure::kLiveness, "not converged", unfinished());
    }
    return client.error;
  });
  if (!error.empty()) {
    cluster_.fail(Failure::kLiveness, "not converged", "without faults, pipelines fail: " + error);
  }
}

// Server checks the connections that close.
void ClusterLoad::check_memory() {
  caller_.run_for(kPauseAtRest);  // idle lanes are closed by a timer
  for (const auto& client : clients_) {
    for (const auto& [node, conn] : client.conns) {
      if (const auto bytes = cluster_.servers().at(node)->transient_bytes(ConnId(conn));
          bytes > 0) {
        cluster_.fail(
            Failure::kSafety, "client memory is released",
            fmt::format("node {} holds {} bytes for an idle connection", node.value(), bytes));
      }
    }
  }
}

wire::Reply ClusterLoad::read_list(NodeId node, std::uint32_t ordinal) {
  const Caller::Args args{"LRANGE", lists_[ordinal], "0", "-1"};
  if (!redirects_clients(cluster_.options())) {
    return ordinary_.insist({node}, args);
  }
  wire::Reply reply;
  const auto error = repeat_at_rest(caller_, [&] {
    reply = caller_.await({cluster_.leader(PartitionId(ordinal + 1)).value_or(node)}, args);
    return reply.is_error() ? reply.text : "";
  });
  if (!error.empty()) {
    cluster_.fail(Failure::kLiveness, "not converged", "without faults, LRANGE fails: " + error);
  }
  return reply;
}

void ClusterLoad::check_histories(NodeId node) {
  for (std::uint32_t i = 0; i < lists_.size(); ++i) {
    const auto& list = lists_[i];
    std::vector<std::string> elements;
    for (const auto& element : read_list(node, i).elements) {
      elements.push_back(element.text);
    }
    const auto locate = [i](const HistoryRecord&) { return PartitionId(i + 1); };
    if (const auto why = check_list_history(loss_.weaken(histories_[list], locate), elements);
        !why.empty()) {
      cluster_.fail(Failure::kSafety, "cluster clients get their levels",
                    fmt::format("in {}, {}", list, why));
    }
  }
}

std::string ClusterLoad::compare_map(NodeId node) {
  const auto reply = caller_.await({node}, {"CLUSTER", "SLOTS"});
  const auto map = SlotMap::parse(reply, cluster_.options().nodes);
  if (!map) {
    return reply.is_error() ? reply.text : map.error().detail;
  }
  for (std::uint32_t i = 0; i < lists_.size(); ++i) {
    if (map->owner(slot_of(lists_[i])) != cluster_.leader(PartitionId(i + 1))) {
      return fmt::format("the map of node {} lacks the leader of partition {}", node.value(),
                         i + 1);
    }
  }
  for (const auto& [id, server] : cluster_.servers()) {
    if (server->in_service() != (map->masters.contains(id) || map->replicas.contains(id))) {
      return fmt::format("the map of node {} {} node {}", node.value(),
                         server->in_service() ? "lacks" : "still has", id.value());
    }
  }
  return {};
}

std::string ClusterLoad::compare_masters(NodeId node) {
  for (const auto& [id, server] : cluster_.servers()) {
    const bool is_asked = id == node || (is_placed() && server->in_service());
    if (auto why = is_asked ? compare_map(id) : ""; !why.empty()) {
      return why;
    }
  }
  std::set<NodeId> masters;
  std::size_t stored = 0;
  for (PartitionId id(1); id.value() <= lists_.size(); id = id.next()) {
    if (const auto leader = cluster_.leader(id)) {
      masters.insert(*leader);
      stored += cluster_.servers().at(*leader)->node().machine(id)->size();
    }
  }
  KeyCensus whole;
  if (!is_placed()) {
    whole.add(ordinary_, {node});
  }
  KeyCensus parts;
  for (const auto master : masters) {
    // Each master counts its own keys, and lists all of them.
    KeyCensus own;
    own.add(caller_, {master});
    if (master != *masters.begin() &&
        (own.listed != parts.listed || own.scanned != parts.scanned)) {
      return fmt::format("node {} reports {}, unlike another master", master.value(), own.text());
    }
    own.size += parts.size;
    parts = std::move(own);
  }
  if (is_placed()) {
    return parts.counts(stored)
               ? ""
               : fmt::format("they report {}, and store {} keys", parts.text(), stored);
  }
  return parts == whole ? ""
                        : fmt::format("they report {}; the ordinary port reports {}", parts.text(),
                                      whole.text());
}

}  // namespace kvorum::sim
