#include "node/stats/topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <numeric>
#include <utility>

#include "model/meta.h"

namespace kvorum::node {
namespace {

// A percentile is the upper limit of its bucket, or the last limit if it is beyond all.
std::string rate_fields(ByteView kind, const Latency::Buckets& before, Latency::Buckets counts,
                        Duration elapsed) {
  std::ranges::transform(counts, before, counts.begin(), std::minus());
  std::partial_sum(counts.begin(), counts.end(), counts.begin());
  const auto total = counts.back();
  if (total == 0 || elapsed <= Duration()) {
    return fmt::format(",{}s_per_sec=0", kind);
  }
  const auto percentile = [&](std::uint64_t percent) {
    const auto bucket = std::ranges::lower_bound(counts, (total * percent + 99) / 100);
    const auto index = static_cast<std::size_t>(bucket - counts.begin());
    return Latency::kBounds[std::min(index, Latency::kBounds.size() - 1)];
  };
  return fmt::format(",{0}s_per_sec={1:.1f},{0}_p50_usec={2},{0}_p99_usec={3}", kind,
                     static_cast<double>(total) / std::chrono::duration<double>(elapsed).count(),
                     percentile(50), percentile(99));
}

}  // namespace

std::string Topology::info() const {
  std::string text = fmt::format("fault_injection:{:d}\r\n", deps_.runtime.options().faults);
  for (const auto node : deps_.cluster.membership.nodes()) {
    const auto* report = deps_.meter.report_of(node);
    const bool is_recent = report != nullptr && !deps_.meter.is_overdue(*report);
    text += fmt::format("node{0}:id={0},reporting={1:d}{2}", node.value(), is_recent,
                        is_recent ? report->content.summary : "\r\n");
  }
  return text + keyspace_lines();
}

std::string Topology::summarize() {
  std::uint64_t leads = 0;
  std::uint64_t lag = 0;
  for (const auto& [id, partition] : deps_.partitions) {
    leads += id != kMetaPartition && partition->raft().role() == raft::Role::kLeader ? 1 : 0;
    lag += partition->lag();
  }
  return fmt::format(",reads={},writes={},leads={},lag={},alarms={}{}\r\n{}",
                     deps_.readiness.state(false), deps_.readiness.state(true), leads, lag,
                     alarms(), request_fields(), link_lines());
}

std::string Topology::request_fields() {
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
  return rate_fields("read", oldest.reads, now.reads, now.at - oldest.at) +
         rate_fields("write", oldest.writes, now.writes, now.at - oldest.at);
}

std::string Topology::alarms() const {
  const auto has_alarm = [](const auto& entry) { return entry.second->integrity().has_alarm(); };
  const std::pair<bool, ByteView> all[] = {
      {std::ranges::any_of(deps_.partitions, has_alarm), "integrity"},
      {deps_.disk.is_low(), "disk-full"},
      {deps_.voter_recovery.is_voteless(), "disk-lost"},
      {deps_.memory.is_exceeded(), "above-budget"},
      {deps_.cluster.clock.is_skewed(), "clock-skew"},
      {deps_.leaderless.replica.core().stats().refilling > 0, "refilling"},
      {deps_.leaderless.fencing.in_doubt(), "in-doubt"},
  };
  std::string text;
  for (const auto& [is_raised, name] : all) {
    if (is_raised) {
      text.append(text.empty() ? "" : "+").append(name);
    }
  }
  return text.empty() ? "none" : text;
}

std::string Topology::link_lines() const {
  const auto self = deps_.runtime.self();
  std::string text;
  for (const auto peer : deps_.cluster.membership.nodes()) {
    if (peer == self) {
      continue;
    }
    text += fmt::format("link{0}_{1}:from={0},to={1},up={2:d}", self.value(), peer.value(),
                        deps_.cluster.membership.is_up(peer));
    if (const auto round_trip = deps_.meter.round_trip(peer)) {
      text += fmt::format(",rtt_usec={}", *round_trip / std::chrono::microseconds(1));
    }
    text += "\r\n";
  }
  std::size_t number = 0;
  for (const auto& rule : deps_.cluster.faults.rules(deps_.runtime.now().mono)) {
    // The message counts follow a colon.
    text += fmt::format("fault{0}_{1}:node={0},rule={2}\r\n", self.value(), number++,
                        rule.substr(0, rule.find(':')));
  }
  return text;
}

std::string Topology::keyspace_lines() const {
  std::string text;
  for (const auto& keyspace : deps_.cluster.metadata.keyspaces().keyspaces) {
    text += fmt::format("keyspace{}:name={},core={},first_partition={},partitions={}",
                        keyspace.id.value(), keyspace.name,
                        keyspace.leaderless() ? "leaderless" : "ordered",
                        keyspace.first_partition.value(), keyspace.partitions);
    if (keyspace.leaderless()) {
      text += fmt::format(",n={},w={},r={},conflict={}", keyspace.n, keyspace.w, keyspace.r,
                          to_string(keyspace.conflict));
    }
    text += "\r\n";
  }
  return text;
}

}  // namespace kvorum::node
