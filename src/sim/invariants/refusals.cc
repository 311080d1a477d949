#include "sim/invariants/refusals.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "dynamo/core.h"
#include "node/node.h"
#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

// From "... writes of node 1, 3 that ...".
std::vector<NodeId> nodes_in_refusal(const std::string& error) {
  std::vector<NodeId> nodes;
  std::uint32_t id = 0;
  for (const char c :
       ByteView(error).substr(std::min(error.find(kMissingWritesMarker), error.size()))) {
    if (c >= '0' && c <= '9') {
      id = 10 * id + static_cast<std::uint32_t>(c - '0');
    } else if (id != 0) {
      nodes.emplace_back(std::exchange(id, 0));
    }
  }
  return nodes;
}

}  // namespace

void Refusals::on_start(NodeId node, bool same_disk) {
  ++starts_;
  const auto [at, is_first] = processes_.try_emplace(node);
  if (!is_first && (!same_disk || !at->second.has_frontiers)) {
    unprovable_.insert(node);
  }
  at->second = {.starts_seen = at->second.starts_seen};
}

void Refusals::on_missing_write(const std::string& keyspace, PartitionId partition,
                                const Dot& dot) {
  const NodeId origin = dot.replica.node;
  const bool is_replicated = std::ranges::any_of(servers_, [&](const auto& item) {
    return item.first != origin && item.second->running() &&
           item.second->node().leaderless()->cover_of(partition, dot.replica) >= dot.counter;
  });
  const auto until = is_replicated ? processes_.at(origin).starts_seen + 1 : 0;
  auto& safe_until = safe_until_.try_emplace({keyspace, origin}, until).first->second;
  safe_until = std::min(safe_until, until);
}

void Refusals::on_iteration(const Server& server, const dynamo::Stats& stats, Instant now) {
  auto& process = processes_[server.id()];
  process.starts_seen = starts_;
  if (!std::exchange(process.has_frontiers, true) &&
      server.node().leaderless()->last_written() != PartitionId()) {
    unprovable_.insert(server.id());
  }
  const bool reached_all =
      std::exchange(process.reaches_all, stats.peers_up + 1 == servers_.size());
  if (std::exchange(process.disconnects, stats.disconnects) != stats.disconnects || !reached_all) {
    disconnected_at_ = now;
  }
}

void Refusals::check(const FreeRefusal& refusal, Instant now) const {
  if (has_code(refusal.error, ErrorCode::kLost)) {
    check_lost(refusal);
  } else if (has_code(refusal.error, ErrorCode::kStale)) {
    check_stale(refusal, now);
  }
}

bool Refusals::may_have_lost(const std::string& keyspace, NodeId node) const {
  const auto safe_until = safe_until_.find({keyspace, node});
  return unprovable_.contains(node) ||
         (safe_until != safe_until_.end() && safe_until->second < starts_);
}

void Refusals::check_lost(const FreeRefusal& refusal) const {
  const bool has_frontiers =
      starts_ < dynamo::kFrontiers &&
      std::ranges::all_of(processes_, [](const auto& item) { return item.second.has_frontiers; });
  const auto nodes = nodes_in_refusal(refusal.error);
  const bool may_lose_replicas =
      !unprovable_.empty() || options_.member_ms > 0 || options_.fence_ms < Options().fence_ms;
  const auto is_suspect = [&](NodeId node) { return may_have_lost(refusal.keyspace, node); };
  if (nodes.empty() ? !may_lose_replicas
                    : has_frontiers && std::ranges::none_of(nodes, is_suspect)) {
    fail_("no needless refusal", fmt::format("no write of {} is lost, but a client got -{}",
                                             refusal.keyspace, refusal.error));
  }
}

void Refusals::check_stale(const FreeRefusal& refusal, Instant now) const {
  const bool is_connected = disconnected_at_ < refusal.sent &&
                            std::ranges::all_of(
                                servers_,
                                [this](const auto& item) {
                                  const auto process = processes_.find(item.first);
                                  return item.second->running() && process != processes_.end() &&
                                         process->second.reaches_all;
                                });
  // Half, because the clocks of the nodes drift.
  const bool may_be_timeout =
      now - refusal.sent >= std::chrono::milliseconds(options_.request_timeout_ms) / 2;
  if (is_connected && !may_be_timeout) {
    fail_("no needless refusal", fmt::format("all nodes are reachable, but a client of {} got -{}",
                                             refusal.keyspace, refusal.error));
  }
}

}  // namespace kvorum::sim
