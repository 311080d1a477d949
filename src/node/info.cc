// KV.STATUS: the node as text.
#include <fmt/format.h>

#include "node/replica.h"

namespace kvorum::node {

// First this node's own line, then one per partition, then one per peer: words are key:value. Notes
// for people come last.
std::string Replica::status() const {
  const auto* data = find(PartitionId(1));
  const auto& shown = data == nullptr ? *find(kMetaPartition) : *data;
  const auto& raft = shown.raft();
  const char* role = is_voteless() ? "learner" : raft::to_string(raft.role());
  std::string text = fmt::format(
      "node:{} role:{} term:{} leader:{} commit:{} applied:{} keys:{} partitions:{} "
      "version:{} cluster-version:{}{}{}{}{}\n",
      options_.self.value(), role, raft.term().value(), raft.leader().value(),
      raft.commit().value(), shown.machine().applied().value(), shown.machine().size(),
      partitions_.size() - 1, options_.version, version_, is_voteless() ? " reason:disk-lost" : "",
      space_.low ? " disk:full" : "", is_above_budget() ? " memory:above-budget" : "",
      !clock_off_ ? "" : fmt::format(" clock-ahead-ms:{}", clock_ahead_ms_));
  for (const auto& [id, partition] : partitions_) {
    const auto& group = partition->raft();
    text += fmt::format(
        "partition:{} leader:{} term:{} commit:{} applied:{} last:{} keys:{} digest:{:016x} {}\n",
        id.value(), group.leader().value(), group.term().value(), group.commit().value(),
        partition->machine().applied().value(), group.last_index().value(),
        partition->machine().size(), partition->machine().digest(),
        partition->integrity().status());
  }
  const auto stats = leaderless_.core().stats();
  text += fmt::format(
      "leaderless: rows:{} tombstones:{} tombstones-dropped:{} conflicts:{} hints:{} "
      "hints-dropped:{} read-repairs:{} sync-rounds:{} sync-rows:{} sync-bytes:{} old-news:{} "
      "refilling:{}{}\n",
      stats.rows, stats.tombstones, stats.tombstones_dropped, stats.conflicts, stats.hints,
      stats.hints_dropped, stats.read_repairs, stats.sync_rounds, stats.sync_rows_sent,
      stats.sync_bytes_sent, stats.old_news, stats.refilling, checked_ ? " in-doubt:yes" : "");
  const auto progress = raft.progress();
  for (const auto node : options_.members) {
    if (node == options_.self) {
      continue;
    }
    const auto peer = peers_.find(node);
    text += fmt::format("peer:{} link:{}", node.value(),
                        peer != peers_.end() && peer->second.up ? "up" : "down");
    const auto replica = metadata_.replicas().find(node);
    text += replica != metadata_.replicas().end() && replica->second.fenced ? " fenced:yes" : "";
    for (const auto& one : progress) {
      if (one.node == node) {
        const auto lag = raft.last_index().value() - std::min(one.match, raft.last_index()).value();
        text += fmt::format(" state:{} match:{} lag:{}{}{}{}", one.state, one.match.value(), lag,
                            one.voter ? "" : " learner:yes", one.trusted ? "" : " counted:no",
                            one.lost_data ? " lost-data:yes" : "");
      }
    }
    text += '\n';
  }
  for (const auto node : !metadata_.is_formed() ? std::vector<NodeId>() : voteless()) {
    text += fmt::format(
        "note: node {} has no vote, since it came with an empty data directory. It gets one once "
        "it "
        "has met most others for a while and has caught up; let no other node go down before\n",
        node.value());
  }
  if (const auto why = standstill(); !why.empty()) {
    text += fmt::format("note: {}\n", why);
  }
  for (const auto warning : security_warnings()) {
    text += fmt::format("note: {}\n", warning);
  }
  return text;
}

}  // namespace kvorum::node
