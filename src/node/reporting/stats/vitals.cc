#include "node/reporting/stats/vitals.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "health/health_text.h"
#include "health/node_status.h"

namespace kvorum::node {
namespace {

// On a busy node, the console's own polls would displace the requests of applications.
bool is_monitoring(const Brief& request) {
  constexpr ByteView kPolled[] = {"info", "kv.status", "kv.ready", "slowlog|get"};
  return std::ranges::count(kPolled, request.spec->name) > 0 ||
         std::ranges::count(request.words(), status::kProbeKey) > 0;
}

}  // namespace

std::string saved_file_note(NodeId node, ByteView file) {
  return fmt::format(
      "node {} was fenced, and saved the writes that only it may have had in {}: load it with "
      "`kvorum import`, and then remove it",
      node.value(), file);
}

std::string VitalsSampler::encode() {
  vitals_.redundancy = deps_.readiness.redundancy();
  add_lists();
  if (!deps_.runtime.options().resource_usage) {
    const bool has_any =
        vitals_.redundancy || !vitals_.saved_files.empty() || !vitals_.refusals.empty();
    return has_any ? status::encode_vitals(vitals_) : std::string();
  }
  // Longer than the interval at which the others record events, so that they see every sample.
  constexpr Duration kVitalsInterval = 2500ms;
  const auto now = deps_.runtime.now().mono;
  if (now - sampled_at_ >= kVitalsInterval) {
    sample();
  }
  vitals_.version = deps_.runtime.options().version;
  vitals_.uptime_seconds = (now - deps_.runtime.started()) / 1s;
  vitals_.clock_error_ms = deps_.cluster.clock.error_ms();
  vitals_.catch_ups = deps_.catch_ups.report();
  vitals_.stopping = is_stopping_;
  add_peers();
  return status::encode_vitals(vitals_);
}

void VitalsSampler::add_peers() {
  const auto& health = deps_.cluster.peer_health;
  vitals_.full_links = vitals_.crash_looping = deps_.cluster.membership.nodes();
  const auto self = deps_.runtime.self();
  std::erase_if(vitals_.full_links,
                [&](NodeId node) { return node == self || !health.is_full(node); });
  std::erase_if(vitals_.crash_looping, [&](NodeId node) { return !health.is_crash_looping(node); });
}

void VitalsSampler::add_lists() {
  constexpr auto kMax = status::NodeVitals::kMaxListed;
  if (const auto* archive = deps_.runtime.options().write_archive) {
    vitals_.saved_files = archive->files();
    vitals_.saved_files.resize(std::min(vitals_.saved_files.size(), kMax));
  }
  vitals_.refusals.clear();
  for (const auto& keyspace : deps_.cluster.metadata.keyspaces().keyspaces) {
    const auto writes = keyspace.leaderless() ? ByteView() : deps_.workers.refused_writes(keyspace);
    if (!writes.empty() && vitals_.refusals.size() < kMax) {
      vitals_.refusals.push_back(fmt::format("{} {}", keyspace.name, writes));
    }
  }
}

void VitalsSampler::sample() {
  const auto now = deps_.runtime.now().mono;
  const auto usec = static_cast<std::uint64_t>((now - std::exchange(sampled_at_, now)) /
                                               std::chrono::microseconds(1));
  const auto before = std::exchange(cpu_usec_, deps_.runtime.options().resource_usage().cpu_usec);
  if (before && cpu_usec_) {
    vitals_.cpu_percent = 100 * (*cpu_usec_ - *before) / usec;
  }
  const auto counts = deps_.sessions.connections().figures().errors;
  const auto errors = std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
  const auto added = errors - std::min(errors, std::exchange(errors_, errors));
  vitals_.errors_per_sec =
      status::Decimal{1e6 * static_cast<double>(added) / static_cast<double>(usec), 1};

  constexpr std::size_t kMaxExamined = 128;
  auto& slow = vitals_.slow_requests;
  slow.clear();
  const auto first_new = next_slow_id_;
  for (const auto& entry : deps_.slow_log.entries()) {
    if (entry.id < first_new || slow.size() == kMaxExamined) {
      break;
    }
    next_slow_id_ = std::max(next_slow_id_, entry.id + 1);
    if (is_monitoring(entry.brief)) {
      continue;
    }
    const auto* keyspace = deps_.cluster.metadata.keyspaces().find(entry.keyspace);
    slow.push_back({1000 * entry.seconds, deps_.runtime.self(), entry.id, entry.microseconds,
                    std::string(entry.brief.spec->name),
                    keyspace != nullptr ? keyspace->name : ""});
  }
  std::ranges::stable_sort(slow, std::greater(), &status::SlowRequest::duration_usec);
  slow.resize(std::min(slow.size(), status::NodeVitals::kMaxSlowRequests));
}

}  // namespace kvorum::node
