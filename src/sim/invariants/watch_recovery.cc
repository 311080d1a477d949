// How the invariants of ordered partitions continue across a recovery, and begin after a restore.
#include <algorithm>
#include <utility>

#include "sim/invariants/watch.h"

namespace kvorum::sim {

void Watch::on_restored(const Server& server) {
  for (const auto id : partitions_) {
    if (const auto extent = server.store().log(id); extent->base) {
      groups_[id].decided.resize(extent->base.value(), {extent->base_term});
    }
  }
}

std::map<PartitionId, Instant> Watch::on_recovery(const KeyspaceTable& table) {
  recovered_at_ = now_;
  std::map<PartitionId, Instant> since;
  std::vector<PartitionId> restored_parents;
  for (const auto id : partitions_) {
    if (table.successor_of(id) != nullptr) {
      continue;  // the children have its data
    }
    if (const auto first = forget_lost_entries(id); first != Instant::max()) {
      since[id] = first;
    }
    is_replaced(id) ? restored_parents.push_back(id) : void();
  }
  for (const auto id : restored_parents) {
    undo_switch(id);
  }
  return since;
}

// `leader completeness` then requires everything in the most complete surviving log, and
// `committed entries stay` everything that any survivor knows to be committed.
Instant Watch::forget_lost_entries(PartitionId id) {
  std::vector<const Log*> logs;
  for (const auto& [node, server] : servers_) {
    if (server->in_service()) {
      logs.push_back(&logs_[{node, id}]);
    }
  }
  const auto& best = **std::ranges::max_element(
      logs, {}, [](const Log* log) { return std::pair(log->at(log->last()), log->last()); });
  auto& group = groups_[id];
  auto kept = std::min<std::size_t>(best.base.value(), group.decided.size());
  while (kept < group.decided.size() && best.holds(Index(kept + 1)) &&
         best.at(Index(kept + 1)) == group.decided[kept].term) {
    ++kept;
  }
  const auto since = kept < group.decided.size() ? group.decided[kept].at : Instant::max();
  if (kept < group.decided.size()) {
    group.config = {};
    group.deciders.clear();
  }
  group.decided.resize(kept);
  group.inherited = std::min(group.inherited, Index(kept));
  // The survivors may use terms, and even the partition's number, that only lost nodes have seen.
  std::erase_if(group.leaders,
                [this](const auto& led) { return !servers_.at(led.second)->in_service(); });
  std::erase_if(group.entries, [&logs](const auto& seen) {
    return std::ranges::none_of(logs, [&entry = seen.first](const Log* log) {
      return entry.first < log->base ||
             (log->holds(entry.first) && log->at(entry.first) == entry.second);
    });
  });
  return since;
}

std::optional<std::uint64_t> Watch::digest_at(PartitionId id, Index index, WallMs log_time) const {
  const auto* state = state_at(id, index);
  return state != nullptr && state->log_time == log_time ? std::optional(state->digest)
                                                         : std::nullopt;
}

const Watch::Decided* Watch::state_at(PartitionId id, Index index) const {
  const auto* state = committed_entry(id, index);
  return state != nullptr && state->has_digest && id != corrupted_ ? state : nullptr;
}

}  // namespace kvorum::sim
