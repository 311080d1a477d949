#include "lab/seeds/seed_audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/check.h"
#include "check/positions/check.h"
#include "check/positions/collector.h"
#include "check/positions/file.h"
#include "check/positions/report.h"
#include "model/audit_record.h"

namespace kvorum::lab {
namespace {

namespace positions = check::positions;

positions::History collect_audit(const std::vector<sim::AuditRecording>& recordings) {
  positions::History history;
  for (const auto& recording : recordings) {
    positions::Collector collector(history, recording.started);
    for (const auto& poll : recording.polls) {
      const auto added = decode_audit_batch(poll.batch).and_then([&](const AuditBatch& batch) {
        return collector.add(batch, poll.sent, poll.received);
      });
      CHECK(added.has_value(), "KV.AUDIT READ: {}", added.error().detail);
      history.coverage.duration = std::max(history.coverage.duration, poll.received);
    }
  }
  return history;
}

// Such as "audited bounded reads" or "audited lww quorum reads".
std::string count_name_of(const positions::Group& group) {
  const auto* const requests = group.is_write ? "writes" : "reads";
  if (group.replicas != 0) {
    const bool by_counts = group.level.kind == LevelKind::kQuorum;
    return fmt::format("audited lww {} {}", by_counts ? "quorum" : "session", requests);
  }
  if (group.is_write) {
    return "audited writes";
  }
  const auto level = kvorum::to_string(group.level);
  return fmt::format("audited {} reads", level.substr(0, level.find(':')));
}

}  // namespace

SeedAudit check_audit(const std::vector<sim::AuditRecording>& recordings) {
  const auto history = collect_audit(recordings);
  const auto findings = positions::check(history);
  SeedAudit audit;
  audit.counts = {{"audit records", findings.total.checked},
                  {"audit stale reads", findings.total.stale},
                  {"audit unwitnessed", findings.unwitnessed},
                  {"audit lost writes", findings.losses.permitted},
                  {"audit suspected losses", findings.losses.suspected},
                  {"unaudited context", findings.with_context},
                  {"audit drops", history.coverage.dropped}};
  for (std::uint32_t i = 0; i < history.groups.size(); ++i) {
    audit.counts[count_name_of(history.groups[i])] += findings.groups[i].compared;
  }
  for (const auto& [reason, count] : history.coverage.unchecked) {
    audit.counts["unaudited " + reason] = count;
  }
  std::erase_if(audit.counts, [](const auto& count) { return count.second == 0; });
  if (!findings.violations.empty()) {
    audit.violation = positions::describe(history, findings.violations.front());
    positions::write_history(history, [&audit](std::string_view part) { audit.file += part; });
  }
  return audit;
}

}  // namespace kvorum::lab
