// What must hold while partitions move between nodes.
#include <fmt/format.h>

#include <algorithm>

#include "sim/invariants/versions.h"

namespace kvorum::sim {

bool Versions::is_filling(const Keyspace& keyspace, PartitionId partition, NodeId node) {
  const auto& placement = keyspace.placement;
  const auto ordinal = partition.value() - keyspace.first_partition.value();
  return placement.phase == MovePhase::kCopy && !has_node(placement.replicas[ordinal], node);
}

void Versions::note_placements() {
  for (const auto& keyspace : table_.keyspaces) {
    if (!keyspace.leaderless() || keyspace.placement.replicas.empty()) {
      continue;
    }
    auto& moves = moves_[keyspace.id];
    const auto& placement = keyspace.placement;
    for (const auto* sets : {&placement.replicas, &placement.others}) {
      for (const auto& set : *sets) {
        moves.fewest = std::min(moves.fewest, set.size());
      }
    }
    given_up_.insert(placement.skipped.begin(), placement.skipped.end());
    if (moves.recent.empty() || moves.recent.back().number != placement.number) {
      std::erase_if(moves.recent,
                    [&](const Placement& one) { return one.number + 1 < placement.number; });
      moves.recent.push_back(placement);
      for (const auto& dot : acked_) {
        if (made_.at(dot).key->keyspace == keyspace.id) {
          check_placed(dot);
        }
      }
    }
  }
}

// A read by the newest placement, or by the one before it, must find the write's quorum in one of
// the sets that it asks.
void Versions::check_placed(const Dot& dot) {
  const auto& made = made_.at(dot);
  const auto is_given_up = [this](NodeId node) { return given_up_.contains(node); };
  if (made.w == 0 || made.let_go || made.dropped_in_crash ||
      std::ranges::any_of(made.seen_by, is_given_up)) {
    return;
  }
  const auto& keyspace = *table_.find(made.key->keyspace);
  const auto ordinal = made.key->partition.value() - keyspace.first_partition.value();
  const auto has_quorum = [&](const std::vector<NodeId>& set) {
    const auto has_it = [&](NodeId node) {
      return made.seen_by.contains(node) || is_given_up(node);
    };
    return std::cmp_greater_equal(std::ranges::count_if(set, has_it),
                                  quorum_of(made.w, made.share, set.size()));
  };
  for (const auto& placement : moves_[keyspace.id].recent) {
    const bool joint = placement.phase == MovePhase::kJoint || placement.phase == MovePhase::kSync;
    if (!has_quorum(placement.replicas[ordinal]) &&
        !(joint && has_quorum(placement.others[ordinal]))) {
      fail_("a move keeps quorums",
            fmt::format("{} was acknowledged with w={}, and too few of nodes {} have it in phase "
                        "{} of placement {}",
                        told(dot), made.w, join_nodes(placement.replicas[ordinal]),
                        to_string(placement.phase), placement.number));
    }
  }
}

std::size_t Versions::fewest_acks(const FreeWrite& write, const Key& key) const {
  const auto moves = moves_.find(key.keyspace);
  const std::size_t n = table_.find(key.keyspace)->n;
  return std::min(write.w,
                  quorum_of(write.w, write.share,
                            moves == moves_.end() ? n : std::min(n, moves->second.fewest)));
}

void Versions::hand_over(NodeId node, Key& key) {
  const auto at = key.at.find(node);
  if (at == key.at.end()) {
    return;
  }
  for (const auto& dot : key.dots) {
    auto& made = made_.at(dot);
    if (at->second.context.covers(dot)) {
      made.on_disk_of.erase(node);
      made.dropped_by.insert(node);
    }
    lives_[node].let_go.erase(dot);
  }
  key.at.erase(at);
}

// The death of a process excuses no loss. A move that has skipped a replica does.
void Versions::check_loss(const Dot& dot) const {
  const auto& made = made_.at(dot);
  const auto is_given_up = [this](NodeId node) { return given_up_.contains(node); };
  if (acked_.contains(dot) && lost_.contains(dot) && !made.dropped_with_disk && !made.let_go &&
      std::ranges::none_of(made.seen_by, is_given_up)) {
    fail_("durable acknowledgements",
          fmt::format("only processes have died, but no replica has {}", told(dot)));
  }
}

void Versions::retired(const Server& server, bool is_destroyed) {
  if (is_destroyed) {
    refusals_.on_destroyed(server.id());
  }
  for (auto& [partition, keys] : keys_) {
    for (auto& key : keys) {
      const auto before = lost_.size();
      came_back(server, *key, {}, false);
      if (lost_.size() > before) {
        lost_with_node_.insert(key->partition);
      }
    }
  }
}

// In a causal keyspace, the readers of a record do not inherit its dependencies on a removed node.
bool Versions::has_unrecorded_loss(const std::string& keyspace) const {
  for (const auto partition : lost_with_node_) {
    for (const auto& one : table_.keyspaces) {
      if (one.name == keyspace && one.has(partition) && one.causal) {
        return true;
      }
    }
  }
  return false;
}

}  // namespace kvorum::sim
