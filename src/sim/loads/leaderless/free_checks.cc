// What must hold when a flush is acknowledged, and when a stopping node fails a request.
#include <fmt/format.h>

#include "node/replication/leaderless/core_requests.h"
#include "node/replication/leaderless/stored_records.h"
#include "sim/loads/leaderless/free_load.h"

namespace kvorum::sim {

// The one that its node would start with after a power failure.
Generation FreeLoad::swept_generation(const Server& server) const {
  const auto table = node::read_keyspaces(server.store().durable()).value_or(KeyspaceTable());
  const auto* keyspace = table.find(ByteView(kSwept));
  return keyspace != nullptr ? keyspace->generation : Generation();
}

// A replica that lacks the flush would accept later writes, and then delete them. Fenced and
// removed replicas are exempt, so runs that may have them are not checked.
void FreeLoad::check_flush(const Request& request) {
  const auto* keyspace = cluster_.table().find(ByteView(kSwept));
  if (keyspace == nullptr || keyspace->placement.number != 0 || options_.member_ms > 0 ||
      options_.fence_ms != Options().fence_ms) {
    return;
  }
  std::vector<NodeId> founders;
  for (std::uint32_t id = 1; id <= founders_of(options_); ++id) {
    founders.emplace_back(id);
  }
  for (const auto node : keyspace->replicas(keyspace->first_partition, founders)) {
    const auto& server = *cluster_.servers().at(node);
    if (server.lost_store() == nullptr && swept_generation(server) <= request.flushes) {
      cluster_.fail(Failure::kSafety, "a flush reaches every replica",
                    fmt::format("a flush is acknowledged, but node {} lacks it", node.value()));
    }
  }
}

void FreeLoad::check_stop(const Request& request, const std::string& error) {
  constexpr Duration kLeastWait = 100ms;  // far below the node's, whose clock may run fast
  if (error.find(node::kStoppedText) != std::string::npos &&
      events_.now() < cluster_.servers().at(request.node)->stopping_since() + kLeastWait) {
    cluster_.fail(Failure::kSafety, "a stopping node finishes its requests",
                  fmt::format("node {} answers -{} at once", request.node.value(), error));
  }
}

}  // namespace kvorum::sim
