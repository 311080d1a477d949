#include "node/features/advisor/observations.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/keys/key_prefix.h"
#include "node/base/resources/memory_plan.h"

namespace kvorum::node {
namespace {

// The other half is for FollowedReads.
static_assert(Observations::kMaxRows * (sizeof(Observations::Rows::value_type) +
                                        sizeof(PrefixCounts::Load) + KeyPrefix::kMaxBytes) <=
              kAdvisorBytes / 2);

// The order of these lists is that of the encoding.
constexpr std::array kSummedCounts = {
    &PrefixCounts::reads,          &PrefixCounts::local_reads,   &PrefixCounts::explicit_reads,
    &PrefixCounts::compared_reads, &PrefixCounts::stale_reads,   &PrefixCounts::failed_reads,
    &PrefixCounts::saved_us,       &PrefixCounts::stale_us,      &PrefixCounts::writes,
    &PrefixCounts::samples,        &PrefixCounts::stale_samples, &PrefixCounts::failed_samples,
    &PrefixCounts::conflicts};
constexpr std::array kUseCounts = {&KeyUses::locks, &KeyUses::counters, &KeyUses::watches,
                                   &KeyUses::scripts, &KeyUses::rewrites};
constexpr std::array kFillFormatCounts = {&PrefixCounts::missed_reads, &PrefixCounts::deleted_reads,
                                          &PrefixCounts::followed_samples,
                                          &PrefixCounts::overwritten_samples};

// The flags of the encoding.
constexpr std::uint64_t kRowsOverflowed = 1;
constexpr std::uint64_t kRowsHaveFills = 2;

// Moves the counts of all longer prefixes into the row of `prefix`.
PrefixCounts& collapse_rows(Observations::Rows& rows, ByteView prefix) {
  auto& parent = rows[Bytes(prefix)];
  parent.is_merged = true;
  for (auto child = rows.upper_bound(prefix);
       child != rows.end() && child->first.starts_with(prefix); child = rows.erase(child)) {
    parent.add(child->second);
  }
  return parent;
}

void collapse_rows_as_in(const Observations::Rows& model, Observations::Rows& rows) {
  for (const auto& [prefix, counts] : model) {
    if (counts.is_merged) {
      collapse_rows(rows, prefix);
    }
  }
}

std::size_t count_child_rows(const Observations::Rows& rows, ByteView prefix) {
  std::size_t count = 0;
  for (auto child = rows.upper_bound(prefix);
       child != rows.end() && child->first.starts_with(prefix); ++child) {
    ++count;
  }
  return count;
}

void each_count_field(auto& counts, auto& field) {
  for (const auto member : kSummedCounts) {
    field(counts.*member);
  }
  for (const auto member : kUseCounts) {
    field(counts.uses.*member, counts.unplaced_uses.*member);
  }
  field(counts.max_stale_us);
  field.converted(
      counts.level, [](const Level& level) { return Bytes(kvorum::to_string(level)); },
      [](ByteView text) { return std::optional(parse_level(text).value_or(Level{})); });
  field(counts.is_level_local, counts.last_read, counts.is_merged);
  field(counts.uses.queues, counts.unplaced_uses.queues, counts.found_reads, counts.recent_reads);
  for (const auto member : kFillFormatCounts) {
    field(counts.*member);
  }
  field(counts.fills, counts.stores, counts.first_read, counts.loads);
}

}  // namespace

void KeyUses::add(const KeyUses& other) {
  for (const auto field : kUseCounts) {
    this->*field += other.*field;
  }
  queues += other.queues;
}

void SampledCount::add(const SampledCount& other) {
  total += other.total;
  samples += other.samples;
  variance += other.variance;
}

void StoredValues::add(const StoredValues& other) {
  all.add(other.all);
  overwrites += other.overwrites;
  late_overwrites += other.late_overwrites;
}

void PrefixCounts::note_read(WallMs time) {
  if (first_read == WallMs() || (time != WallMs() && time < first_read)) {
    first_read = time;
  }
}

StoredValues& PrefixCounts::stores_at(WallMs now) {
  constexpr std::int64_t kPauseMs = 1000;
  if (first_read != WallMs() || (!loads.empty() && now - loads.back().ended >= kPauseMs)) {
    return stores;
  }
  auto& load = loads.empty() ? loads.emplace_back() : loads.back();
  load.ended = now;
  return load.stores;
}

void PrefixCounts::add(const PrefixCounts& other) {
  for (const auto field : kSummedCounts) {
    this->*field += other.*field;
  }
  for (const auto field : kFillFormatCounts) {
    this->*field += other.*field;
  }
  fills.add(other.fills);
  stores.add(other.stores);
  loads.insert(loads.end(), other.loads.begin(), other.loads.end());
  note_read(other.first_read);
  found_reads += other.found_reads;
  recent_reads += other.recent_reads;
  max_stale_us = std::max(max_stale_us, other.max_stale_us);
  uses.add(other.uses);
  unplaced_uses.add(other.unplaced_uses);
  if (other.last_read > last_read) {
    level = other.level;
    is_level_local = other.is_level_local;
    last_read = other.last_read;
  }
}

Observations::Place Observations::place(PartitionId keyspace, ByteView key) {
  auto& rows = keyspaces_[keyspace];
  const auto prefix = prefix_of_key(key);
  if (const auto found = rows.find(prefix.text); found != rows.end()) {
    return {&found->second};
  }
  if (prefix.parent.size() < prefix.text.size()) {
    if (const auto parent = rows.find(prefix.parent);
        parent != rows.end() && parent->second.is_merged) {
      return {&parent->second};
    }
    if (count_child_rows(rows, prefix.parent) >= kMaxChildren) {
      return {&collapse_rows(rows, prefix.parent)};
    }
  }
  if (!prefix.text.empty() && size() >= kMaxRows) {
    gaps.has_overflowed = true;
    return {&rows[Bytes()], true};
  }
  return {&rows[Bytes(prefix.text)]};
}

std::size_t Observations::size() const {
  std::size_t count = 0;
  for (const auto& [keyspace, rows] : keyspaces_) {
    count += rows.size();
  }
  return count;
}

void Observations::add_uses(PartitionId keyspace, ByteView key, const KeyUses& uses) {
  const auto found = place(keyspace, key);
  found.row->uses.add(uses);
  if (found.is_overflow) {
    found.row->unplaced_uses.add(uses);
  }
}

void Observations::forget_dropped(const KeyspaceTable& table) {
  std::erase_if(keyspaces_, [&table](const auto& entry) {
    return std::ranges::count(table.keyspaces, entry.first, &Keyspace::original_partition) == 0;
  });
}

void Observations::merge(Observations&& other) {
  requests += other.requests;
  duration_ms = std::max(duration_ms, other.duration_ms);
  gaps.has_overflowed = gaps.has_overflowed || other.gaps.has_overflowed;
  gaps.last_skipped_read = std::max(gaps.last_skipped_read, other.gaps.last_skipped_read);
  gaps.last_skipped_write = std::max(gaps.last_skipped_write, other.gaps.last_skipped_write);
  for (auto& [keyspace, theirs] : other.keyspaces_) {
    auto& ours = keyspaces_[keyspace];
    collapse_rows_as_in(ours, theirs);
    collapse_rows_as_in(theirs, ours);
    for (const auto& [prefix, counts] : theirs) {
      auto& sum = ours[prefix];
      // Every replica of a key records the same lost write.
      const auto conflicts = std::max(sum.conflicts, counts.conflicts);
      sum.add(counts);
      sum.conflicts = conflicts;
    }
  }
}

Bytes Observations::encode() const {
  Bytes out;
  FieldEncoder field(out);
  field(requests, duration_ms, (gaps.has_overflowed ? kRowsOverflowed : 0) | kRowsHaveFills);
  field(gaps.last_skipped_read, gaps.last_skipped_write);
  for (const auto& [keyspace, rows] : keyspaces_) {
    for (const auto& [prefix, counts] : rows) {
      field(keyspace, prefix);
      each_count_field(counts, field);
    }
  }
  return out;
}

std::optional<Observations> Observations::decode(ByteView bytes) {
  Reader reader(bytes);
  FieldDecoder field(reader);
  Observations observations;
  std::uint64_t flags = 0;
  field(observations.requests, observations.duration_ms, flags);
  auto& missing = observations.gaps;
  missing.has_overflowed = (flags & kRowsOverflowed) != 0;
  field.require((flags & kRowsHaveFills) != 0);
  field(missing.last_skipped_read, missing.last_skipped_write);
  while (!reader.rest().empty()) {
    PartitionId keyspace;
    Bytes prefix;
    field(keyspace, prefix);
    field.require(prefix.size() <= KeyPrefix::kMaxBytes);
    each_count_field(observations.keyspaces_[keyspace][prefix] = PrefixCounts(), field);
  }
  return reader.ok() ? std::optional(std::move(observations)) : std::nullopt;
}

}  // namespace kvorum::node
