#include "sim/loads/liveness/progress_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "model/cluster/peer_ranking.h"
#include "model/cluster/peer_thresholds.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/overlap.h"
#include "sim/loads/liveness/expected_failures.h"

namespace kvorum::sim {
namespace {

constexpr Duration kLocalWork = 25ms;  // disks, batching, and the network within a zone

constexpr std::array kOperationNames = {"read",      "write",       "publish",    "message",
                                        "idle wait", "job",         "snapshot",   "move",
                                        "backup",    "value write", "value read", "catch-up"};

const char* operation_name(TimedOperation::Kind kind) {
  return kOperationNames.at(static_cast<std::size_t>(kind));
}

}  // namespace

TimedOperation ProgressCheck::begin(TimedOperation::Kind kind, NodeId node,
                                    const Keyspace& keyspace, ByteView key) const {
  TimedOperation operation{kind, node, cluster_.now()};
  operation.keyspace = keyspace.name;
  operation.is_leaderless = keyspace.leaderless();
  operation.partition = keyspace.partition_of(slot_of(key));
  const auto nodes = cluster_.nodes_in_service();
  if (keyspace.leaderless()) {
    operation.replicas = keyspace.replicas(operation.partition, nodes);
  } else {
    std::ranges::copy_if(nodes, std::back_inserter(operation.replicas),
                         [&](NodeId id) { return cluster_.votes(id, operation.partition); });
    operation.leader = cluster_.leader(operation.partition).value_or(NodeId());
  }
  operation.quorum = operation.majority();
  return operation;
}

void ProgressCheck::finish(TimedOperation operation, std::string error) {
  if (!outage_.is_in_core(operation.node) ||
      outage_.count_in_core(operation.replicas) < operation.quorum) {
    return;
  }
  operation.took = cluster_.now() - operation.start;
  operation.error = std::move(error);
  ++counts_[fmt::format("timed {}", operation_name(operation.kind))];
  if (operation.leader && operation.round_trips == 1 &&
      operation.kind == TimedOperation::Kind::kWrite) {
    ++counts_["timed write in one round trip"];
  }
  if (!is_local(operation)) {
    ++counts_[operation.is_leaderless ? "timed leaderless forwarding" : "timed ordered forwarding"];
  }
  if (operation.error.empty() && operation.took <= limit(operation)) {
    return;
  }
  const auto text = describe(operation);
  cluster_.trace().text(cluster_.now(), "no progress", operation.node.value(), text);
  const auto* expected = find_expected_failure(operation, *this);
  if (expected != nullptr && options().expect_failures != 0) {
    ++counts_[count_name(*expected)];
    return;
  }
  const auto code = operation.error.substr(0, operation.error.find(' '));
  unexpected_.try_emplace(operation_name(operation.kind) + operation.keyspace + code, text);
}

void ProgressCheck::conclude() {
  if (unexpected_.empty()) {
    return;
  }
  auto why = fmt::format("with round trips of up to {} ms", longest_round_trip() / 1ms);
  for (const auto& [node, fault] : outage_.faults) {
    why += fault == PermanentFault::kBrokenLink
               ? fmt::format(", broken link {}-{}", node.value(), outage_.link_end.value())
               : fmt::format(", {} {}", fault_name(fault), node.value());
  }
  for (const auto& [kind, text] : unexpected_) {
    why += "; " + text;
  }
  cluster_.fail(Failure::kLiveness, "the core makes progress", why);
}

std::vector<NodeId> ProgressCheck::core() const {
  auto nodes = cluster_.nodes_in_service();
  std::erase_if(nodes, [this](NodeId node) { return !outage_.is_in_core(node); });
  return nodes;
}

bool ProgressCheck::is_local(const TimedOperation& operation) const {
  return operation.has_replica() ||
         (!operation.is_leaderless && cluster_.placement(operation.partition) == nullptr);
}

Duration ProgressCheck::limit(const TimedOperation& operation) const {
  // A leaderless read is not forwarded: the client's node asks the replicas itself.
  const auto network =
      operation.is_leaderless && operation.kind == TimedOperation::Kind::kRead
          ? std::max(operation.round_trips, 1) * distance(operation, operation.quorum)
          : operation.round_trips * longest_round_trip() + forwarding_time(operation);
  // The pub/sub load runs scripts. The writes behind one wait with it for the previous commit.
  const bool follows_scripts = options().subscribers > 0 && operation.keyspace == "main" &&
                               (operation.kind == TimedOperation::Kind::kWrite ||
                                operation.kind == TimedOperation::Kind::kJob);
  const auto script = follows_scripts ? longest_round_trip() : Duration();
  // An ordered request may wait for the next batch, and so may the script ahead of it.
  const auto batching =
      operation.is_leaderless
          ? Duration()
          : (operation.round_trips * longest_round_trip() + script) / node::Overlap::kMaxInFlight;
  // A request crosses up to three links, and each may resend a segment twice.
  const auto resends = options().retransmit_ppm > 0 ? 3 * 2 * longest_round_trip() : Duration();
  return network + script + batching + resends + operation.extra_time + kLocalWork;
}

Duration ProgressCheck::forwarding_time(const TimedOperation& operation) const {
  using Kind = TimedOperation::Kind;
  if (is_local(operation)) {
    return {};
  }
  if (operation.kind != Kind::kRead && operation.kind != Kind::kWrite) {
    return longest_round_trip();
  }
  if (operation.is_leaderless || operation.round_trips == 0) {
    return distance(operation, 1);
  }
  // Its round trips include the way to the leader, and a detour needs a reason.
  const bool is_direct = outage_.faults.empty() && !operation.level.starts_with("bounded");
  return is_direct ? kRoundTripTie : longest_round_trip();
}

Duration ProgressCheck::distance(const TimedOperation& operation, std::size_t count) const {
  std::vector<Duration> trips;
  for (const auto node : operation.replicas) {
    const bool lacks_leader =
        node == outage_.link_end && outage_.has(operation.leader, PermanentFault::kBrokenLink);
    if (outage_.is_in_core(node) && !lacks_leader) {
      trips.push_back(round_trip(options(), operation.node, node));
    }
  }
  std::ranges::sort(trips);
  return count <= trips.size() ? trips.at(count - 1) : longest_round_trip();
}

Duration ProgressCheck::longest_round_trip() const {
  Duration longest{};
  for (NodeId a(1); a.value() <= options().nodes; a = a.next()) {
    for (NodeId b(1); b < a; b = b.next()) {
      longest = std::max(longest, round_trip(options(), a, b));
    }
  }
  return longest;
}

std::string ProgressCheck::describe(const TimedOperation& operation) const {
  auto text = fmt::format("{}{}{} at node {}", operation.level, operation.level.empty() ? "" : " ",
                          operation_name(operation.kind), operation.node.value());
  if (!operation.keyspace.empty()) {
    text +=
        fmt::format(" in '{}' (replicas {}{})", operation.keyspace, join_nodes(operation.replicas),
                    operation.leader ? fmt::format(", leader {}", operation.leader.value()) : "");
  }
  text += fmt::format(" from {} ms on ", operation.start.time_since_epoch() / 1ms);
  return text +
         (operation.error.empty()
              ? fmt::format("takes {} ms, limit {}", operation.took / 1ms, limit(operation) / 1ms)
              : fmt::format("fails after {} ms with {}", operation.took / 1ms, operation.error));
}

}  // namespace kvorum::sim
