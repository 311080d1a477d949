#include "node/reporting/stats/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <vector>

#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/leader_zones.h"
#include "node/control/planning/zones.h"
#include "node/replication/ordered/partition.h"
#include "node/reporting/stats/certificate_expiry.h"
#include "node/reporting/stats/vitals.h"

namespace kvorum::node {

status::NodeStatus Status::collect() const {
  const auto* main = deps_.metadata.keyspaces().find(KeyspaceId());
  const auto data = std::ranges::find_if(deps_.partitions, [main](const auto& entry) {
    return main != nullptr && !main->is_placed() && main->has(entry.first);
  });
  const auto& shown = data == deps_.partitions.end() ? deps_.partitions.group0() : *data->second;
  status::NodeStatus result;
  result.node = describe_node(shown);
  const bool is_main_placed = main != nullptr && main->is_placed();
  if (is_main_placed) {
    result.node.keys = 0;
  }
  result.partitions.reserve(deps_.partitions.size());
  for (const auto& [id, partition] : deps_.partitions) {
    const auto& group = partition->raft();
    auto& line = result.partitions.emplace_back();
    line.id = id.value();
    line.leader = group.leader().value();
    line.term = group.term().value();
    line.commit = group.commit().value();
    line.applied = partition->machine().applied().value();
    line.last = group.last_index().value();
    line.keys = partition->machine().size();
    result.node.keys += is_main_placed && main->has(id) ? line.keys : 0;
    line.digest = fmt::format("{:016x}", partition->machine().digest());
    partition->integrity().fill_status(line);
  }
  result.leaderless = describe_leaderless();
  result.peers = peers(shown.raft());
  result.notes = notes();
  deps_.members.fill_status(result);
  return result;
}

status::Node Status::describe_node(const Partition& shown) const {
  const auto& raft = shown.raft();
  const bool is_voteless = deps_.voter_recovery.is_voteless();
  return {.id = deps_.runtime.self().value(),
          .role = is_voteless ? "learner" : raft::to_string(raft.role()),
          .term = raft.term().value(),
          .leader = raft.leader().value(),
          .commit = raft.commit().value(),
          .applied = shown.machine().applied().value(),
          .keys = shown.machine().size(),
          .partitions = deps_.partitions.size() - 1,
          .version = deps_.runtime.options().version,
          .cluster_version = deps_.version.current(),
          .disk_lost = is_voteless,
          .disk_full = deps_.disk.is_low() && !deps_.disk.queue().is_stalled(),
          .disk_stalled = deps_.disk.queue().is_stalled(),
          .above_budget = deps_.memory.is_exceeded(),
          .clock_ahead_ms =
              deps_.clock.is_skewed() ? std::optional(deps_.clock.ahead_ms()) : std::nullopt};
}

status::Leaderless Status::describe_leaderless() const {
  const auto stats = deps_.leaderless.core().stats();
  return {.rows = stats.rows,
          .tombstones = stats.tombstones,
          .tombstones_dropped = stats.tombstones_dropped,
          .conflicts = stats.conflicts,
          .hints = stats.hints,
          .hints_dropped = stats.hints_dropped,
          .read_repairs = stats.read_repairs,
          .sync_rounds = stats.sync_rounds,
          .sync_rows = stats.sync_rows_sent,
          .sync_bytes = stats.sync_bytes_sent,
          .old_news = stats.old_news,
          .refilling = stats.refilling,
          .in_doubt = deps_.fencing.in_doubt()};
}

std::vector<status::Peer> Status::peers(const raft::Raft& raft) const {
  std::vector<status::Peer> lines;
  const auto progress = raft.progress();
  for (const auto node : deps_.membership.nodes()) {
    if (node == deps_.runtime.self()) {
      continue;
    }
    auto& line = lines.emplace_back();
    line.id = node.value();
    line.link = deps_.membership.is_up(node) ? "up" : "down";
    const auto replica = deps_.metadata.replicas().find(node);
    line.fenced = replica != deps_.metadata.replicas().end() && replica->second.fenced;
    for (const auto& one : progress) {
      if (one.node == node) {
        line.state = one.state;
        line.match = one.match.value();
        line.lag = raft.last_index().value() - std::min(one.match, raft.last_index()).value();
        line.learner = !one.voter;
        line.not_counted = !one.trusted;
        line.lost_data = one.lost_data;
      }
    }
  }
  return lines;
}

std::vector<std::string> Status::notes() const {
  std::vector<std::string> notes;
  const auto health = deps_.health.assess();
  for (const auto& problem : health.problems) {
    if (problem.kind != "note" && problem.severity != status::kNotice) {
      notes.push_back(fmt::format("{} {}{}{}", problem.cause, problem.effect,
                                  problem.effect.empty() ? "" : " ", problem.remedy));
    }
  }
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->integrity().has_alarm()) {
      notes.push_back(fmt::format(
          "if the repair of partition {0} finds no majority with equal data, run KV.REPAIR KEEP "
          "{0} on one node whose data is right",
          id.value()));
    }
  }
  std::ranges::move(configuration_notes(), std::back_inserter(notes));
  return notes;
}

std::vector<std::string> Status::configuration_notes() const {
  std::vector<std::string> notes;
  if (auto note = deps_.copy.note(); !note.empty()) {
    notes.push_back(std::move(note));
  }
  if (const auto* archive = deps_.runtime.options().write_archive) {
    for (const auto& file : archive->files()) {
      notes.push_back(saved_file_note(deps_.runtime.self(), file));
    }
  }
  if (const auto seconds = deps_.clock.stepped_back_ms() / 1000; seconds > 0) {
    notes.push_back(fmt::format(
        "the system clocks have stepped back, so stream IDs may be ahead of them for {} more "
        "seconds, and TIME in scripts for longer",
        seconds));
  }
  for (const auto* placed : deps_.metadata.placed_keyspaces()) {
    if (const auto warning = zone_warning(deps_.membership.list(), placed->placement.wanted_n);
        !warning.empty()) {
      notes.push_back(fmt::format("keyspace '{}' with {}", placed->name, warning));
    }
  }
  if (const auto warning = certificate_warning(deps_.sessions.connections().certificate_expiry(),
                                               deps_.runtime.now().wall);
      !warning.empty()) {
    notes.emplace_back(warning);
  }
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    const auto leader_of = [this](PartitionId id) { return deps_.groups.leadership(id).leader; };
    if (auto note = describe_leaders_away(keyspace, deps_.membership, leader_of); !note.empty()) {
      notes.push_back(std::move(note));
    }
    // The note omits the prefix, which is as private as a key.
    if (std::ranges::any_of(keyspace.prefixes.all(), [](const PrefixPolicy& policy) {
          return policy.prefix.ends_with('*');
        })) {
      notes.push_back(fmt::format(
          "a policy of keyspace '{0}' has a prefix that ends with a literal *, so it covers only "
          "keys that contain the *. Find it with KV.POLICY LIST {0}, set it without the *, and "
          "delete the old one",
          keyspace.name));
    }
  }
  std::ranges::move(deps_.auth.warnings(), std::back_inserter(notes));
  return notes;
}

}  // namespace kvorum::node
