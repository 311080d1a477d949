#include "node/control/transitions/participant.h"

#include <algorithm>

#include "model/keyspaces/partitions.h"

namespace kvorum::node {

void TransitionParticipant::on_request(const TransitionEnvelope& request) {
  auto& task = tasks_[request.message.keyspace];
  if (task.request != request) {
    task = {request, std::nullopt};
  }
}

void TransitionParticipant::advance(std::vector<TransitionEnvelope>& out) {
  for (auto entry = tasks_.begin(); entry != tasks_.end();) {
    auto& task = entry->second;
    if (cluster_.metadata.keyspaces().version < task.request.message.table) {
      ++entry;
      continue;
    }
    const auto* keyspace = cluster_.metadata.keyspace_of(entry->first);
    if (keyspace == nullptr || !keyspace->transition) {
      entry = tasks_.erase(entry);
    } else if (is_complete(task, *keyspace)) {
      out.push_back(task.request);
      out.back().message.is_done = true;
      entry = tasks_.erase(entry);
    } else {
      ++entry;
    }
  }
}

bool TransitionParticipant::is_complete(Task& task, const Keyspace& keyspace) {
  const auto& request = task.request.message;
  if (leaderless_.synced_table() < request.table) {
    return false;
  }
  if (!keyspace.leaderless()) {
    return true;
  }
  if (!task.started) {
    const auto now = cluster_.clock.now();
    task.started = now.mono;
    if (request.step == TransitionStep::kReconcile) {
      leaderless_.reconcile(keyspace, {request.attempt, request.nodes}, now);
    }
  }
  const auto& core = leaderless_.core();
  if (request.step == TransitionStep::kStoreTable) {
    // Anti-entropy must find every write that has a level from before the change.
    return !core.has_unstored_writes(*task.started);
  }
  const auto partitions = partitions_of(keyspace);
  return std::all_of(partitions.begin(), partitions.end(),
                     [&core](PartitionId id) { return core.is_reconciled(id); });
}

}  // namespace kvorum::node
