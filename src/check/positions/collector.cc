#include "check/positions/collector.h"

#include <algorithm>
#include <limits>

#include "base/units.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::check::positions {
namespace {

// A request that blocked for more polls is taken to have begun with its recording.
constexpr std::size_t kPollsKept = 1 << 16;
// Few enough that the clocks hardly drift meanwhile.
constexpr std::size_t kPollsForOffset = 100;

constexpr std::chrono::microseconds kMicrosecond{1};

Duration node_time(std::uint64_t us) {
  const auto limited = std::min<std::uint64_t>(us, kMaxDuration / kMicrosecond);
  return static_cast<std::int64_t>(limited) * kMicrosecond;
}

std::uint32_t slack_us(Duration slack) {
  return static_cast<std::uint32_t>(
      std::min<std::int64_t>(slack / kMicrosecond, std::numeric_limits<std::uint32_t>::max()));
}

void merge_groups(const std::string& keyspace, const std::string& parent, History& history) {
  const auto old = std::exchange(history.groups, {});
  std::vector<std::uint32_t> numbers(old.size());
  for (std::uint32_t i = 0; i < old.size(); ++i) {
    auto group = old[i];
    if (group.keyspace == keyspace && group.prefix.starts_with(parent)) {
      group.prefix = parent;
    }
    numbers[i] = history.groups.add(group);
  }
  for (auto& request : history.requests) {
    request.group = numbers[request.group];
  }
}

std::uint32_t add_group(const AuditRequest& record, History& history) {
  auto row = history.prefixes.add(record.keyspace, record.prefix);
  if (row.replaces_children) {
    merge_groups(record.keyspace, row.prefix, history);
  }
  Group group{record.keyspace, std::move(row.prefix), record.is_write, record.level};
  if (record.is_leaderless) {
    group.quorum = record.quorum;
    group.replicas = record.replicas;
    if (record.level.kind != LevelKind::kQuorum) {
      group.level = {.kind = record.level.kind};  // its name has no counts
    }
  }
  return history.groups.add(group);
}

bool is_plausible(const AuditRequest& record, std::uint64_t poll) {
  const bool has_replicas = record.replicas > 0 && record.replicas <= Keyspace::kMaxReplicas &&
                            record.quorum <= record.replicas;
  return record.after_poll < poll && record.began <= record.ended &&
         (record.is_leaderless ? has_replicas && record.key != 0
                               : !record.is_miss && !record.is_merged);
}

}  // namespace

Result<void> Collector::add(const AuditBatch& batch, Duration sent, Duration received) {
  if (auto valid = validate(batch); !valid) {
    return valid;
  }
  if (!recording_) {
    recording_ = history_->recordings.add({batch.node, history_->recordings.size()});
  }
  const auto round_trip = received - sent;
  polls_.push_back({batch.poll, sent, round_trip, sent + round_trip / 2 - node_time(batch.at_us)});
  if (polls_.size() > kPollsKept) {
    polls_.pop_front();
  }
  const auto offset = clock_offset();
  for (const auto& record : batch.requests) {
    add_request(record, received, offset);
  }
  for (const auto& change : batch.changes) {
    const auto partition = history_->partitions.add({change.epoch, change.partition});
    history_->changes.insert({partition, change.key, change.index.value()});
  }
  for (const auto& write : batch.context_writes) {
    history_->context_keys.insert(write.key);
  }
  add_counts(batch);
  return {};
}

Result<void> Collector::validate(const AuditBatch& batch) const {
  if (recording_ && (history_->recordings[*recording_].node != batch.node ||
                     batch.poll <= polls_.back().number)) {
    return fail(ErrorCode::kGeneric, "the audit records belong to another recording");
  }
  for (const auto& record : batch.requests) {
    if (!is_plausible(record, batch.poll)) {
      return fail(ErrorCode::kGeneric, "an audit record is inconsistent");
    }
  }
  return {};
}

Duration Collector::sent_no_later_than(std::uint64_t poll) const {
  const auto next = std::ranges::upper_bound(polls_, poll, {}, &Poll::number);
  return next == polls_.begin() ? started_ : std::prev(next)->sent;
}

// The quickest recent poll has the smallest error, and among equals the latest has the least drift.
Duration Collector::clock_offset() const {
  const auto recent = static_cast<std::ptrdiff_t>(std::min(polls_.size(), kPollsForOffset));
  return std::ranges::min_element(polls_.rbegin(), polls_.rbegin() + recent, {}, &Poll::round_trip)
      ->clock_offset;
}

void Collector::add_request(const AuditRequest& record, Duration received, Duration offset) {
  const auto start = sent_no_later_than(record.after_poll);
  const auto likely_start = std::clamp(node_time(record.began_us) + offset, start, received);
  const auto likely_end = std::clamp(node_time(record.ended_us) + offset, likely_start, received);
  const bool has_tiebreak = record.is_write && !record.is_leaderless;
  if (!record.dots.empty()) {
    history_->dots[static_cast<std::uint32_t>(history_->requests.size())] = record.dots;
  }
  history_->names.add_key(record.key, record.key_name);
  history_->names.add_client({*recording_, record.session}, record.client);
  ++history_->traffic[record.sample_class].records;
  history_->recorded_requests += std::exchange(last_began_, record.began) != record.began ? 1 : 0;
  history_->requests.push_back({
      .start = start,
      .end = received,
      .start_event = record.began,
      .end_event = record.ended,
      .session = record.session,
      .key = record.key,
      .position = record.position,
      .tiebreak = has_tiebreak ? static_cast<std::uint32_t>(record.tiebreak) : 0,
      .partition = history_->add_partition({record.epoch, record.partition, record.is_leaderless},
                                           record.lineage),
      .recording = *recording_,
      .group = add_group(record, *history_),
      .start_slack_us = slack_us(likely_start - start),
      .end_slack_us = slack_us(received - likely_end),
      .lifetime_ms = record.lifetime_ms,
      .has_several_keys = record.has_several_keys,
      .is_miss = record.is_miss,
      .is_synced = record.is_synced,
      .is_merged = record.is_merged,
  });
}

void Collector::add_counts(const AuditBatch& batch) {
  const auto& totals = batch.counts;
  auto& traffic = history_->traffic;
  for (const auto which : kSampleClasses) {
    traffic[which].requests += totals.seen_by_class[which] - counts_.seen_by_class[which];
  }
  traffic[SampleClass::kStrong].records += batch.changes.size() + batch.context_writes.size();
  auto& coverage = history_->coverage;
  coverage.seen += totals.seen - counts_.seen;
  coverage.dropped += totals.dropped - counts_.dropped;
  coverage.dropped_changes += totals.dropped_changes - counts_.dropped_changes;
  for (std::size_t reason = 0; reason < kUncheckedReasons; ++reason) {
    if (const auto added = totals.unchecked[reason] - counts_.unchecked[reason]; added > 0) {
      coverage.unchecked[to_string(static_cast<Unchecked>(reason))] += added;
    }
  }
  counts_ = totals;
}

}  // namespace kvorum::check::positions
