#include "node/control/placement/module.h"

#include "node/control/placement/replicas_change.h"

namespace kvorum::node {
namespace {

constexpr std::uint64_t kMinMoveRate = std::uint64_t{64} << 10;  // bytes per second

Result<Bytes> normalize_move_rate(ByteView text) {
  return parse_memory_value(text).and_then([](std::uint64_t rate) -> Result<Bytes> {
    if (rate != 0 && rate < kMinMoveRate) {
      return fail(ErrorCode::kGeneric, "argument must be 0, or at least {}", kMinMoveRate);
    }
    return std::to_string(rate);
  });
}

// Makes Retirement delete this replica and no other, whatever placement its log has.
Keyspace with_only_partition(Keyspace keyspace, PartitionId id) {
  keyspace.first_partition = id;
  keyspace.partitions = 1;
  keyspace.placement.number = UINT64_MAX;
  return keyspace;
}

}  // namespace

PlacementModule::PlacementModule(const Deps& deps)
    : metadata_(deps.cluster.metadata),
      members_(deps.members),
      fences_(deps.partitions, deps.ordered.script_directory),
      retirement_({deps.runtime, deps.sessions, deps.pipeline, deps.partitions,
                   deps.ordered.lifecycle, deps.transfers, deps.port, deps.relayed}),
      reporter_({deps.runtime, deps.disk, deps.memory, deps.cluster, deps.partitions,
                 deps.ordered.groups, retirement_, deps.limit, deps.evictions}) {
  auto& cluster = deps.cluster;
  cluster.query_router.add<PlacementReport>(reporter_);
  cluster.query_router.add(
      PeerOp::kReportWanted, QueryRouter::Handler([this](const Query& query) {
        if (query.partitions.empty() || !reporter_.has_reported_sizes(query.partitions)) {
          reporter_.expedite();
          tick();
        }
        return true;
      }));
  cluster.keyspaces.on_place(
      std::bind_front(&ReplicasChange::make, std::cref(cluster), std::cref(deps.members.observer)));
  cluster.settings.define({"replica-move-rate", Settings::Scope::kCluster, "0", normalize_move_rate,
                           [&pacer = deps.runtime.pacer()](ByteView text) {
                             pacer.set_move_rate(parse_memory_value(text).value_or(0));
                           }});
}

void PlacementModule::advance(store::Batch& batch) {
  is_due_ = false;
  const auto placed = metadata_.placed_keyspaces();
  for (const auto* keyspace : placed) {
    if (!members_.is_recovering()) {  // a released replica may be the last one
      retirement_.advance(*keyspace, batch);
    }
    is_due_ = fences_.raise(*keyspace) || is_due_;  // a client waits for the report of each fence
  }
  for (const auto id : members_.completion.discarded()) {
    const auto* keyspace = metadata_.keyspace_of(id);
    retirement_.advance(with_only_partition(keyspace != nullptr ? *keyspace : Keyspace(), id),
                        batch);
  }
  fences_.forget_closed();
  reporter_.report(placed);
}

}  // namespace kvorum::node
