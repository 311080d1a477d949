#include "node/reporting/staleness/meter.h"

#include <algorithm>
#include <chrono>

#include "health/health_text.h"

namespace kvorum::node {
namespace {

const char* state_name(StalenessReading::State state) {
  constexpr const char* kNames[] = {"current", "behind", "silent", "unreported", "unknown"};
  return kNames[static_cast<std::size_t>(state)];
}

void add_reading(const StalenessReading& reading, status::Fields& fields) {
  const auto usec = [](Duration time) { return time / std::chrono::microseconds(1); };
  const auto& visibility = reading.visibility;
  if (reading.source) {
    fields.emplace_back("source", reading.source.value());
  } else {
    fields.emplace_back("source", "leader");
  }
  fields.insert(fields.end(), {{"state", state_name(reading.state)},
                               {"staleness_usec", usec(reading.staleness)},
                               {"samples", visibility.count},
                               {"sum_usec", usec(visibility.sum)}});
  if (visibility.recent > 0) {
    fields.insert(fields.end(), {{"recent", visibility.recent},
                                 {"last_usec", usec(visibility.last)},
                                 {"p50_usec", usec(visibility.p50)},
                                 {"p99_usec", usec(visibility.p99)}});
  }
}

}  // namespace

void StalenessMeter::on_message(const Query& query, StalenessProbe probe) {
  if (query.from == runtime_.self() || !cluster_.membership.contains(query.from)) {
    return;
  }
  auto& peer = peers_[query.from];
  if (peer.last.run != probe.run) {
    peer = {};
  } else if (probe.sent < peer.last.sent) {
    return;  // a newer one has overtaken it
  }
  const auto now = runtime_.now().mono;
  peer.last = {probe.run, probe.sent, uptime()};
  cluster_.peer_health.on_probe(query.from);
  const auto timeout = cluster_.peer_health.probe_timeout(query.from);
  if (probe.echo.run == runtime_.client_id()) {
    const auto trip = peer.clock.add(
        {runtime_.started() + probe.echo.sent, probe.echo.received, probe.sent, now});
    cluster_.clock.walls().on_round_trip(query.from, trip, now);
    if (probe.sent - probe.echo.received <= timeout) {
      cluster_.peer_health.on_round_trip(query.from, trip);
    }
  }
  if (probe.report) {
    const bool expects_to_run = status::decode_vitals(probe.report->summary).stopping == false;
    cluster_.peer_health.on_uptime(query.from, probe.run, probe.sent, expects_to_run);
    cluster_.peer_health.on_report(query.from, std::exchange(probe.report->health, {}));
  }
  const auto sent = peer.clock.to_local(probe.sent);
  if (!sent) {
    return;
  }
  const auto made = std::min(*sent, now);
  for (const auto& mark : probe.marks) {
    tracker_.on_mark(mark, {query.from, probe.replica}, made);
  }
  if (probe.report) {
    tracker_.on_all_marks(query.from);
    reports_.put_for(timeout, query.from, {std::move(*probe.report), made});
  }
}

void StalenessMeter::observe(PartitionId partition) {
  const auto observed = observed_.find(partition);
  if (observed == observed_.end()) {
    return;
  }
  auto mark = positions_.newest(partition);
  if (!mark || std::exchange(observed->second, mark->position) == mark->position) {
    return;
  }
  const auto& placed = *layout_.find(partition);
  const auto now = runtime_.now().mono;
  auto& sample_at = sample_at_.try_emplace(placed.keyspace, now).first->second;
  if (now < sample_at) {
    return;
  }
  sample_at = now + kSampleInterval;
  mark->is_sample = true;
  for (const auto replica : placed.replicas) {
    send(replica, {*mark}, std::nullopt);
  }
}

bool StalenessMeter::drain() {
  tracker_.poll();
  if (!report_.is_due(runtime_.now().mono)) {
    return false;
  }
  report_.set(runtime_.now().mono + kProbeInterval);
  refresh_layout();
  if (!std::exchange(has_drained_, true)) {
    tracker_.await_all();  // the partitions that were on the disk
  }
  cluster_.peer_health.set_faults(cluster_.faults.active_rules());
  cluster_.peer_health.refresh();
  send_reports();
  return true;
}

void StalenessMeter::refresh_layout() {
  if (!layout_.refresh(cluster_.metadata.keyspaces(), cluster_.membership, groups_)) {
    return;
  }
  tracker_.configure(layout_);
  observed_.clear();
  sample_at_.clear();
  std::erase_if(peers_,
                [this](const auto& entry) { return !cluster_.membership.contains(entry.first); });
  cluster_.clock.walls().keep_only(cluster_.membership.nodes());
}

void StalenessMeter::send_reports() {
  std::map<NodeId, std::vector<WriteMark>> marks;
  for (const auto& [partition, placed] : layout_.partitions()) {
    const auto mark = positions_.newest(partition);
    if (!mark) {
      observed_.erase(partition);
      continue;
    }
    observed_[partition] = mark->position;
    for (const auto replica : placed.replicas) {
      marks[replica].push_back(*mark);
    }
  }
  const auto self = runtime_.self();
  send(self, std::move(marks[self]), std::nullopt);
  const NodeReport own{tracker_.readings(), summarize_ ? summarize_() : Bytes(), own_health()};
  reports_.put(self, {own, runtime_.now().mono});
  for (const auto node : cluster_.membership.nodes()) {
    if (node != self) {
      send(node, std::move(marks[node]), own);
    }
  }
}

HealthReport StalenessMeter::own_health() const {
  HealthReport health{cluster_.peer_health.own_links(), {}};
  health.has_stalled_disk = cluster_.peer_health.has_stalled_disk(runtime_.self());
  for (const auto& [partition, placed] : layout_.partitions()) {
    const bool lags = !placed.leaderless && !observed_.contains(partition) &&
                      tracker_.is_behind({partition, NodeId()});
    if (lags || (has_node(placed.replicas, runtime_.self()) && positions_.is_unready(partition))) {
      health.unready.push_back(partition);
    }
  }
  return health;
}

void StalenessMeter::send(NodeId to, std::vector<WriteMark> marks,
                          std::optional<NodeReport> report) {
  const auto self = runtime_.self();
  if (to == self) {
    for (const auto& mark : marks) {
      tracker_.on_mark(mark, {self, positions_.replica()}, runtime_.now().mono);
    }
  } else if (cluster_.membership.is_up(to)) {
    const StalenessProbe probe{runtime_.client_id(), positions_.replica(), uptime(),
                               peers_[to].last,      std::move(marks),     std::move(report)};
    cluster_.queries.tell(make_query(self, to, probe));
  }
}

StalenessReading StalenessMeter::reading_of(const ReplicaLayout::Series& series) const {
  using State = StalenessReading::State;
  const auto now = runtime_.now().mono;
  const auto* report = reports_.latest(series.replica);
  if (report == nullptr) {
    return {series.keyspace, series.source, State::kUnknown, uptime()};
  }
  const auto& readings = report->content.readings;
  const auto found = std::ranges::find_if(readings, [&](const StalenessReading& reading) {
    return reading.keyspace == series.keyspace && reading.source == series.source;
  });
  auto reading = found != readings.end()
                     ? *found
                     : StalenessReading{series.keyspace, series.source, State::kUnknown};
  if (report_of(series.replica) == nullptr) {
    reading.state = std::max(reading.state, State::kUnreported);
    reading.visibility = {reading.visibility.count, reading.visibility.sum};
  }
  if (reading.state != State::kCurrent) {
    reading.staleness += now - report->made;
  }
  return reading;
}

std::vector<status::Record> StalenessMeter::records() const {
  std::vector<status::Record> lines;
  for (const auto& series : layout_.series()) {
    if (const auto* keyspace = cluster_.metadata.keyspaces().find(series.keyspace)) {
      status::Fields fields{{"keyspace", keyspace->name}, {"replica", series.replica.value()}};
      add_reading(reading_of(series), fields);
      lines.push_back({status::kStalenessRecord, std::to_string(lines.size()), std::move(fields)});
    }
  }
  return lines;
}

const NodeReport* StalenessMeter::report_of(NodeId node) const {
  const auto* const report = reports_.find(node);
  return report != nullptr ? &report->content : nullptr;
}

std::optional<Duration> StalenessMeter::round_trip(NodeId peer) const {
  const auto found = peers_.find(peer);
  const bool is_recent = found != peers_.end() && uptime() - found->second.last.received <=
                                                      cluster_.peer_health.probe_timeout(peer);
  return is_recent ? found->second.clock.round_trip() : std::nullopt;
}

}  // namespace kvorum::node
