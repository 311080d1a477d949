#include "node/reporting/stats/topology.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <numeric>
#include <utility>

#include "health/decode.h"
#include "health/text.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/control/members/silence_monitor.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// A percentile is the upper limit of the part of a bucket that contains it.
status::RequestRate request_rate(const Latency::Buckets& before, Latency::Buckets counts,
                                 Duration elapsed) {
  std::ranges::transform(counts, before, counts.begin(), std::minus());
  std::partial_sum(counts.begin(), counts.end(), counts.begin());
  const auto total = counts.back();
  if (total == 0 || elapsed <= Duration()) {
    return {};
  }
  const auto percentile = [&](std::uint64_t percent) {
    const auto bucket = std::ranges::lower_bound(counts, (total * percent + 99) / 100);
    return Latency::upper_limit(static_cast<std::size_t>(bucket - counts.begin()));
  };
  const auto per_sec = static_cast<double>(total) / std::chrono::duration<double>(elapsed).count();
  return {{per_sec, 1}, percentile(50), percentile(99)};
}

}  // namespace

void Topology::fill(status::Section& section) const {
  section.fields.emplace_back("fault_injection", deps_.runtime.options().faults);
  for (const auto node : deps_.cluster.membership.nodes()) {
    const auto* report = deps_.meter.report_of(node);
    const bool is_recent = report != nullptr;
    section.records.push_back({status::kNodeRecord,
                               std::to_string(node.value()),
                               {{"id", node.value()}, {"reporting", is_recent}}});
    if (const auto* member = deps_.cluster.membership.list().find(node);
        member != nullptr && !member->zone.empty()) {
      section.records.back().fields.emplace_back("zone", member->zone);
    }
    if (is_recent) {
      auto summary = status::decode_summary(report->summary);
      if (node == deps_.runtime.self()) {
        summary.faults = faults();  // its last report may be older than a client's KV.FAULT
      }
      status::NodeSummary::each_field(summary,
                                      status::FieldCollector(section.records.back().fields));
      status::append_link_records(summary, section.records);
    }
  }
  add_keyspaces(section);
  for (const auto* placed : deps_.cluster.metadata.placed_keyspaces()) {
    add_placement(*placed, section);
  }
}

std::string Topology::summarize() {
  if (summaries_++ % kRateWindow == 0) {
    take_samples();
  }
  status::NodeSummary summary;
  summary.usage = usage_;
  for (const auto& [id, partition] : deps_.partitions) {
    summary.leads +=
        id != kMetaPartition && partition->raft().role() == raft::Role::kLeader ? 1 : 0;
    summary.lag += partition->lag();
  }
  summary.reads = deps_.readiness.state(false);
  summary.writes = deps_.readiness.state(true);
  summary.alarms = alarms();
  add_rates(summary);
  add_links(summary);
  summary.faults = faults();
  return status::to_text(summary);
}

void Topology::take_samples() {
  if (const auto& options = deps_.runtime.options(); options.resource_usage) {
    usage_ = options.resource_usage();
    usage_.memory_dataset = deps_.memory.used();
    const auto limit = [](std::size_t bytes) {
      return bytes != 0 && bytes != SIZE_MAX ? std::optional<std::uint64_t>(bytes) : std::nullopt;
    };
    usage_.memory_budget = limit(options.memory_budget);
    usage_.memory_share = limit(options.memory_share);
    usage_.memory_keys = deps_.memory.key_bytes();
    usage_.memory_keys_limit = limit(deps_.memory.key_limit());
    usage_.memory_clients = deps_.clients.used();
    usage_.memory_clients_limit = limit(deps_.clients.limit());
    usage_.memory_work = deps_.memory.work().used();
    usage_.memory_work_limit = limit(
        options.memory_budget != 0 ? work_memory_limit(options.memory_share, options.memory_budget)
                                   : 0);
  }
  for (const auto node : deps_.cluster.membership.nodes()) {
    const auto* report = deps_.meter.report_of(node);
    if (report != nullptr) {
      rate_history_.add(deps_.runtime.now().mono, node, status::decode_summary(report->summary));
    }
  }
}

void Topology::add_rates(status::NodeSummary& summary) {
  const Counts now{deps_.runtime.now().mono, deps_.statistics.reads().buckets(),
                   deps_.statistics.writes().buckets()};
  const bool was_reset =
      !history_.empty() &&
      !(std::ranges::equal(history_.back().reads, now.reads, std::less_equal()) &&
        std::ranges::equal(history_.back().writes, now.writes, std::less_equal()));
  if (was_reset) {
    history_.clear();
  }
  history_.push_back(now);
  if (history_.size() > kRateWindow + 1) {
    history_.pop_front();
  }
  const auto& oldest = history_.front();
  summary.read_rate = request_rate(oldest.reads, now.reads, now.at - oldest.at);
  summary.write_rate = request_rate(oldest.writes, now.writes, now.at - oldest.at);
}

status::Alarms Topology::alarms() const {
  const auto has_alarm = [](const auto& entry) { return entry.second->integrity().has_alarm(); };
  const std::pair<bool, status::Condition> all[] = {
      {std::ranges::any_of(deps_.partitions, has_alarm), status::Condition::kIntegrity},
      {deps_.disk.is_low(), status::Condition::kDiskFull},
      {deps_.disk.queue().is_stalled(), status::Condition::kDiskStalled},
      {deps_.voter_recovery.is_voteless(), status::Condition::kDiskLost},
      {deps_.memory.is_exceeded(), status::Condition::kAboveBudget},
      {deps_.cluster.clock.is_skewed(), status::Condition::kClockSkew},
      {deps_.leaderless.replica.core().stats().refilling > 0, status::Condition::kRefilling},
      {deps_.leaderless.fencing.in_doubt(), status::Condition::kInDoubt},
      {deps_.workers.paused_keyspaces() > 0, status::Condition::kWorkersPaused},
  };
  status::Alarms raised;
  for (const auto& [is_raised, alarm] : all) {
    if (is_raised) {
      raised.insert(alarm);
    }
  }
  return raised;
}

void Topology::add_links(status::NodeSummary& summary) const {
  const auto self = deps_.runtime.self();
  for (const auto peer : deps_.cluster.membership.nodes()) {
    if (peer == self) {
      continue;
    }
    summary.links.push_back({self.value(), peer.value(), deps_.cluster.membership.is_up(peer), {}});
    if (const auto round_trip = deps_.meter.round_trip(peer)) {
      summary.links.back().rtt_usec = *round_trip / std::chrono::microseconds(1);
    }
  }
}

std::vector<status::Fault> Topology::faults() const {
  std::vector<status::Fault> faults;
  for (const auto& rule : deps_.cluster.faults.rules(deps_.runtime.now().mono)) {
    faults.push_back({deps_.runtime.self().value(), rule});
  }
  return faults;
}

void Topology::add_keyspaces(status::Section& section) const {
  for (const auto& keyspace : deps_.cluster.metadata.keyspaces().keyspaces) {
    status::Fields fields{{"name", keyspace.name},
                          {"core", keyspace.leaderless() ? "leaderless" : "ordered"},
                          {"first_partition", keyspace.first_partition.value()},
                          {"partitions", keyspace.partitions}};
    if (keyspace.leaderless()) {
      fields.insert(fields.end(), {{"n", keyspace.n},
                                   {"w", keyspace.w},
                                   {"r", keyspace.r},
                                   {"conflict", to_string(keyspace.conflict)}});
    }
    if (keyspace.is_placed()) {
      fields.emplace_back("replicas", keyspace.placement.wanted_n);
    }
    if (keyspace.transition) {
      fields.emplace_back("transition", "yes");
    }
    section.records.push_back(
        {status::kKeyspaceRecord, std::to_string(keyspace.id.value()), std::move(fields)});
  }
}

void Topology::add_placement(const Keyspace& keyspace, status::Section& section) const {
  for (const auto id : partitions_of(keyspace)) {
    const auto nodes = [&](Residence residence) {
      auto text = join_nodes(deps_.groups.holders(id, residence));
      std::ranges::replace(text, ',', '+');
      return text;
    };
    status::Fields fields{{"keyspace", keyspace.name},
                          {"partition", id.value()},
                          {"first_slot", first_slot(keyspace, id)},
                          {"last_slot", first_slot(keyspace, id.next()) - 1},
                          {"leader", deps_.groups.leadership(id).leader.value()},
                          {"resident", nodes(Residence::kResident)},
                          {"arriving", nodes(Residence::kArriving)},
                          {"leaving", nodes(Residence::kLeaving)}};
    if (const auto* group = deps_.groups.find(id)) {
      fields.insert(fields.end(), {{"keys", group->keys}, {"bytes", group->bytes}});
    }
    const auto live = std::ranges::count_if(deps_.groups.complete_holders(id), [this](NodeId node) {
      return is_well(deps_.cluster, node);
    });
    fields.insert(fields.end(), {{"live_replicas", static_cast<std::uint64_t>(live)},
                                 {"wanted_replicas", std::uint64_t{keyspace.placement.wanted_n}}});
    section.records.push_back(
        {status::kPlacementRecord, std::to_string(id.value()), std::move(fields)});
  }
}

}  // namespace kvorum::node
