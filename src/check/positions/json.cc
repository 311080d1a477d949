#include "check/positions/json.h"

#include <fmt/format.h>

#include "model/history.h"

namespace kvorum::check::positions {

std::string json_string(std::string_view text) {
  std::string out;
  append_json_string(text, out);
  return out;
}

std::string position_text(const Request& request) {
  return request.tiebreak == 0 ? fmt::to_string(request.position)
                               : fmt::format("{}:{}", request.position, request.tiebreak);
}

std::string json_members(const Coverage& coverage) {
  const auto unchecked = joined(coverage.unchecked, [](const auto& entry) {
    return fmt::format("{}:{}", json_string(entry.first), entry.second);
  });
  const auto gaps = joined(coverage.gaps, [](const Gap& gap) {
    return fmt::format(R"({{"node":{},"start_ns":{},"end_ns":{},"reason":{}}})", gap.node.value(),
                       gap.start.count(), gap.end.count(), json_string(gap.reason));
  });
  return fmt::format(R"("duration_ns":{},"sample":{},"prefix":{},"seen":{},"dropped":{},)"
                     R"("dropped_changes":{},"unchecked":{{{}}},"gaps":[{}],"notes":[{}])",
                     coverage.duration.count(), coverage.sample, json_string(coverage.prefix),
                     coverage.seen, coverage.dropped, coverage.dropped_changes, unchecked, gaps,
                     joined(coverage.notes, json_string));
}

std::string json_members(const Group& group) {
  auto out = fmt::format(R"("op":"{}","level":"{}","keyspace":{},"prefix":{})",
                         group.is_write ? "write" : "read", to_string(group.level),
                         json_string(group.keyspace), json_string(group.prefix));
  if (group.is_leaderless()) {
    out += fmt::format(R"(,"quorum":{},"replicas":{})", group.quorum, group.replicas);
  }
  return out;
}

std::string json_members(const Partition& partition) {
  return fmt::format(R"("epoch":"{:x}","partition":{})", partition.epoch, partition.id.value());
}

std::string json_members(const History& history, const Request& request) {
  const auto& recording = history.recordings[request.recording];
  return fmt::format(R"({},"key":"{:x}",{},"position":"{}","node":{},"recording":{},"session":{},)"
                     R"("time_ns":[{},{}],"events":[{},{}],"slack_us":[{},{}])",
                     json_members(history.groups[request.group]), request.key,
                     json_members(history.partitions[request.partition]), position_text(request),
                     recording.node.value(), recording.number, request.session,
                     request.start.count(), request.end.count(), request.start_event,
                     request.end_event, request.start_slack_us, request.end_slack_us);
}

}  // namespace kvorum::check::positions
