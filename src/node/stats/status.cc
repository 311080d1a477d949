#include "node/stats/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "model/meta.h"
#include "node/stats/certificate_expiry.h"

namespace kvorum::node {

std::string Status::text() const {
  const auto* data = deps_.partitions.find(PartitionId(1));
  const auto& shown = data == nullptr ? deps_.partitions.at(kMetaPartition) : *data;
  const auto& raft = shown.raft();
  const char* role = deps_.voter_recovery.is_voteless() ? "learner" : raft::to_string(raft.role());
  std::string text = fmt::format(
      "node:{} role:{} term:{} leader:{} commit:{} applied:{} keys:{} partitions:{} "
      "version:{} cluster-version:{}{}{}{}{}\n",
      deps_.runtime.self().value(), role, raft.term().value(), raft.leader().value(),
      raft.commit().value(), shown.machine().applied().value(), shown.machine().size(),
      deps_.partitions.size() - 1, deps_.runtime.options().version, deps_.version.current(),
      deps_.voter_recovery.is_voteless() ? " reason:disk-lost" : "",
      deps_.disk.is_low() ? " disk:full" : "",
      deps_.memory.is_exceeded() ? " memory:above-budget" : "",
      !deps_.clock.is_skewed() ? "" : fmt::format(" clock-ahead-ms:{}", deps_.clock.ahead_ms()));
  for (const auto& [id, partition] : deps_.partitions) {
    const auto& group = partition->raft();
    text += fmt::format(
        "partition:{} leader:{} term:{} commit:{} applied:{} last:{} keys:{} digest:{:016x} {}\n",
        id.value(), group.leader().value(), group.term().value(), group.commit().value(),
        partition->machine().applied().value(), group.last_index().value(),
        partition->machine().size(), partition->machine().digest(),
        partition->integrity().status());
  }
  const auto stats = deps_.leaderless.core().stats();
  text += fmt::format(
      "leaderless: rows:{} tombstones:{} tombstones-dropped:{} conflicts:{} hints:{} "
      "hints-dropped:{} read-repairs:{} sync-rounds:{} sync-rows:{} sync-bytes:{} old-news:{} "
      "refilling:{}{}\n",
      stats.rows, stats.tombstones, stats.tombstones_dropped, stats.conflicts, stats.hints,
      stats.hints_dropped, stats.read_repairs, stats.sync_rounds, stats.sync_rows_sent,
      stats.sync_bytes_sent, stats.old_news, stats.refilling,
      deps_.fencing.in_doubt() ? " in-doubt:yes" : "");
  return text + peer_lines(raft) + deps_.members.status_lines() + notes();
}

std::string Status::peer_lines(const raft::Raft& raft) const {
  std::string text;
  const auto progress = raft.progress();
  for (const auto node : deps_.membership.nodes()) {
    if (node == deps_.runtime.self()) {
      continue;
    }
    const auto peer = deps_.membership.peers().find(node);
    text += fmt::format("peer:{} link:{}", node.value(),
                        peer != deps_.membership.peers().end() && peer->second.up ? "up" : "down");
    const auto replica = deps_.metadata.replicas().find(node);
    text +=
        replica != deps_.metadata.replicas().end() && replica->second.fenced ? " fenced:yes" : "";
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
  return text;
}

std::string Status::notes() const {
  std::string text;
  for (const auto node :
       !deps_.metadata.is_formed() ? std::vector<NodeId>() : deps_.health.voteless()) {
    text += fmt::format(
        "note: node {} cannot vote, because it started with an empty or outdated data directory. "
        "It votes "
        "again once it has been in contact with most other nodes for a while and has caught up; "
        "keep all other nodes up until then\n",
        node.value());
  }
  if (const auto why = deps_.health.diagnosis(); !why.empty()) {
    text += fmt::format("note: {}\n", why);
  }
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->integrity().has_alarm()) {
      text += fmt::format(
          "note: the repair of partition {0} needs a majority of voters with equal data. If there "
          "is none, start the nodes that are down, or run KV.REPAIR KEEP {0} on one node whose "
          "data is right\n",
          id.value());
    }
  }
  if (const auto warning = certificate_warning(deps_.sessions.connections().certificate_expiry(),
                                               deps_.runtime.now().wall);
      !warning.empty()) {
    text += fmt::format("note: {}\n", warning);
  }
  for (const auto warning : deps_.users.security_warnings()) {
    text += fmt::format("note: {}\n", warning);
  }
  return text;
}

}  // namespace kvorum::node
