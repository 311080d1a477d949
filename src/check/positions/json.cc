#include "check/positions/json.h"

#include <fmt/format.h>

namespace kvorum::check::positions {

std::string position_text(const Request& request) {
  return request.tiebreak == 0 ? fmt::to_string(request.position)
                               : fmt::format("{}:{}", request.position, request.tiebreak);
}

void write_members(const Coverage& coverage, JsonWriter& json) {
  json.member("duration_ns", coverage.duration.count()).member("sample", coverage.sample);
  json.member("prefix", coverage.prefix).member("seen", coverage.seen);
  json.member("dropped", coverage.dropped).member("dropped_changes", coverage.dropped_changes);
  json.key("unchecked").begin_object();
  for (const auto& [reason, count] : coverage.unchecked) {
    json.member(reason, count);
  }
  json.end_object().key("gaps").begin_array();
  for (const auto& gap : coverage.gaps) {
    json.begin_object().member("node", gap.node.value());
    json.member("start_ns", gap.start.count()).member("end_ns", gap.end.count());
    json.member("reason", gap.reason).end_object();
  }
  json.end_array().key("notes").array_of(coverage.notes);
  if (coverage.started_ms != 0) {
    json.member("started_ms", coverage.started_ms);
  }
  if (coverage.class_samples) {
    json.key("class_samples").begin_object();
    for (const auto which : kSampleClasses) {
      json.member(kSampleClassNames[which], (*coverage.class_samples)[which]);
    }
    json.end_object();
  }
}

void write_members(const Group& group, JsonWriter& json) {
  json.member("op", group.is_write ? "write" : "read").member("level", to_string(group.level));
  json.member("keyspace", group.keyspace).member("prefix", group.prefix);
  if (group.is_leaderless()) {
    json.member("quorum", group.quorum).member("replicas", group.replicas);
  }
}

void write_members(const Partition& partition, JsonWriter& json) {
  json.member("epoch", fmt::format("{:x}", partition.epoch));
  json.member("partition", partition.id.value());
}

void write_members(const History& history, const Request& request, JsonWriter& json) {
  const auto& recording = history.recordings[request.recording];
  write_members(history.groups[request.group], json);
  json.member("key", fmt::format("{:x}", request.key));
  write_members(history.partitions[request.partition], json);
  json.member("position", position_text(request)).member("node", recording.node.value());
  json.member("recording", recording.number).member("session", request.session);
  json.key("time_ns").array(request.start.count(), request.end.count());
  json.key("events").array(request.start_event, request.end_event);
  json.key("slack_us").array(request.start_slack_us, request.end_slack_us);
  if (const auto lineage = history.lineage_of(request.partition); lineage != 0) {
    json.member("lineage", fmt::format("{:x}", lineage));
  }
  if (request.lifetime_ms >= 0) {
    json.member("lifetime_ms", request.lifetime_ms);
  }
  for (const auto& [name, is_set] :
       {std::pair("several_keys", request.has_several_keys), std::pair("miss", request.is_miss),
        std::pair("synced", request.is_synced), std::pair("merged", request.is_merged)}) {
    if (is_set) {
      json.member(name, true);
    }
  }
}

}  // namespace kvorum::check::positions
