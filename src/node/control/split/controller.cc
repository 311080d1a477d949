#include "node/control/split/controller.h"

#include <fmt/format.h>

#include "node/control/members/controller.h"

namespace kvorum::node {

void SplitController::tick() {
  if (meta_.raft().role() != raft::Role::kLeader || meta_.has_proposals()) {
    return;
  }
  const auto& known = cluster_.metadata.keyspaces();
  for (std::size_t i = 0; i < known.keyspaces.size(); ++i) {
    const auto& keyspace = known.keyspaces[i];
    const bool runs = keyspace.split && keyspace.split->is_running();
    if (const auto reason = runs ? reason_to_cancel(keyspace) : std::nullopt) {
      auto table = known;
      auto& split = *table.keyspaces[i].split;
      split.cancel(*reason);
      runtime_.log(LogLevel::kWarn, fmt::format("keyspace '{}': cancelling the split: {}",
                                                keyspace.name, split.reason));
      meta_.propose(TableUpdate(known, table).command(), ConnId());
      return;
    }
  }
}

std::optional<std::string> SplitController::reason_to_cancel(const Keyspace& keyspace) const {
  if (cluster_.metadata.keyspaces().members.version != keyspace.split->members) {
    return "the cluster's members changed";
  }
  if (keyspace.placement.number != keyspace.split->placement) {
    return "the placement of its replicas changed";
  }
  for (const auto& [node, report] : reports_.of(keyspace)) {
    if (report.has_feed) {
      return "the keyspace has a change feed";
    }
    for (const auto& copy : report.copies) {
      if (copy.state == CopyState::kFailed) {
        return fmt::format("node {}, partition {}: {}", node.value(), copy.parent.value(),
                           copy.failure);
      }
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::node
