#include "sim/drills/slot_drill.h"

#include <algorithm>

#include "raft/raft.h"

namespace kvorum::sim {
namespace {

// A node may find its disk damaged long after the faults have ended, and then loses its votes.
bool are_voters_sound(Cluster& cluster) {
  return std::ranges::all_of(cluster.nodes_in_service(), [&](NodeId node) {
    const auto& server = *cluster.servers().at(node);
    return server.running() && !server.damaged() &&
           std::ranges::all_of(cluster.partitions(), [&](PartitionId id) {
             const auto* group = server.node().group(id);
             return !cluster.votes(node, id) || (group != nullptr && group->votes());
           });
  });
}

}  // namespace

void run_slot_drill(Caller& caller, ScanLoad& scans, ShardSubscribers& subscribers) {
  auto& cluster = caller.cluster();
  if (cluster.options().scan_clients == 0 || cluster.failure() != Failure::kNone ||
      cluster.nodes_in_service().size() < 3) {
    return;
  }
  const auto master = [&] { return cluster.leader(PartitionId(1)).value_or(NodeId()); };
  const auto await_clients = [&] {
    subscribers.await_fail_flags();
    subscribers.await_delivery();
    scans.await_progress();
  };
  scans.resume();
  subscribers.resume();
  await_clients();
  if (const auto node = master()) {  // it loses its slots, and keeps its connections
    cluster.freeze(node, true);
    caller.run_until(10s, [&] { return master() != node; });
    cluster.freeze(node, false);
    await_clients();
  }
  if (const auto node = master(); node && are_voters_sound(cluster)) {
    cluster.kill(node);
    await_clients();
    cluster.start(node);
    await_clients();
  }
}

}  // namespace kvorum::sim
