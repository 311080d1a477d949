#include "node/advisor/observations.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/codec.h"
#include "node/advisor/key_prefix.h"

namespace kvorum::node {
namespace {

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

void put_observed_time(Bytes& out, WallMs time) {
  put_varint(out, static_cast<std::uint64_t>(time.value()));
}

WallMs read_observed_time(Reader& reader) {
  return WallMs(static_cast<std::int64_t>(reader.varint()));
}

void put_sampled_count(Bytes& out, const SampledCount& count) {
  for (const auto number : {count.total, count.samples, count.variance}) {
    put_varint(out, number);
  }
}

SampledCount read_sampled_count(Reader& reader) {
  return {reader.varint(), reader.varint(), reader.varint()};
}

void put_stored_values(Bytes& out, const StoredValues& stores) {
  put_sampled_count(out, stores.all);
  put_varint(out, stores.overwrites);
  put_varint(out, stores.late_overwrites);
}

StoredValues read_stored_values(Reader& reader) {
  return {read_sampled_count(reader), reader.varint(), reader.varint()};
}

void put_fill_counts(Bytes& out, const PrefixCounts& counts) {
  for (const auto field : kFillFormatCounts) {
    put_varint(out, counts.*field);
  }
  put_sampled_count(out, counts.fills);
  put_stored_values(out, counts.stores);
  put_observed_time(out, counts.first_read);
  put_varint(out, counts.loads.size());
  for (const auto& load : counts.loads) {
    put_stored_values(out, load.stores);
    put_observed_time(out, load.ended);
  }
}

void read_fill_counts(Reader& reader, PrefixCounts& counts) {
  for (const auto field : kFillFormatCounts) {
    counts.*field = reader.varint();
  }
  counts.fills = read_sampled_count(reader);
  counts.stores = read_stored_values(reader);
  counts.first_read = read_observed_time(reader);
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    counts.loads.push_back({read_stored_values(reader), read_observed_time(reader)});
  }
}

void put_prefix_counts(Bytes& out, const PrefixCounts& counts, Observations::Format format) {
  for (const auto field : kSummedCounts) {
    put_varint(out, counts.*field);
  }
  for (const auto field : kUseCounts) {
    put_varint(out, counts.uses.*field);
    put_varint(out, counts.unplaced_uses.*field);
  }
  put_varint(out, counts.max_stale_us);
  put_bytes(out, kvorum::to_string(counts.level));
  put_varint(out, counts.is_level_local ? 1 : 0);
  put_observed_time(out, counts.last_read);
  put_varint(out, counts.is_merged ? 1 : 0);
  if (format >= Observations::Format::kVersion8) {
    put_varint(out, counts.uses.queues);
    put_varint(out, counts.unplaced_uses.queues);
    put_varint(out, counts.found_reads);
    put_varint(out, counts.recent_reads);
  }
  if (format == Observations::Format::kWithFills) {
    put_fill_counts(out, counts);
  }
}

PrefixCounts read_prefix_counts(Reader& reader, Observations::Format format) {
  PrefixCounts counts;
  for (const auto field : kSummedCounts) {
    counts.*field = reader.varint();
  }
  for (const auto field : kUseCounts) {
    counts.uses.*field = reader.varint();
    counts.unplaced_uses.*field = reader.varint();
  }
  counts.max_stale_us = reader.varint();
  counts.level = parse_level(reader.bytes()).value_or(Level{});
  counts.is_level_local = reader.varint() != 0;
  counts.last_read = read_observed_time(reader);
  counts.is_merged = reader.varint() != 0;
  if (format >= Observations::Format::kVersion8) {
    counts.uses.queues = reader.varint();
    counts.unplaced_uses.queues = reader.varint();
    counts.found_reads = reader.varint();
    counts.recent_reads = reader.varint();
  }
  if (format == Observations::Format::kWithFills) {
    read_fill_counts(reader, counts);
  }
  return counts;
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
    return std::ranges::count(table.keyspaces, entry.first, &Keyspace::first_partition) == 0;
  });
}

void Observations::merge(Observations&& other) {
  requests += other.requests;
  duration_ms = std::max(duration_ms, other.duration_ms);
  gaps.has_overflowed = gaps.has_overflowed || other.gaps.has_overflowed;
  gaps.has_old_nodes = gaps.has_old_nodes || other.gaps.has_old_nodes;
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

Bytes Observations::encode(Format format) const {
  Bytes out;
  put_varint(out, requests);
  put_varint(out, duration_ms);
  const bool has_fills = format == Format::kWithFills;
  put_varint(out, (gaps.has_overflowed ? kRowsOverflowed : 0) | (has_fills ? kRowsHaveFills : 0));
  if (has_fills) {
    put_observed_time(out, gaps.last_skipped_read);
    put_observed_time(out, gaps.last_skipped_write);
  }
  for (const auto& [keyspace, rows] : keyspaces_) {
    for (const auto& [prefix, counts] : rows) {
      put_varint(out, keyspace.value());
      put_bytes(out, prefix);
      put_prefix_counts(out, counts, format);
    }
  }
  return out;
}

std::optional<Observations> Observations::decode(ByteView bytes, Format format) {
  Reader reader(bytes);
  Observations observations;
  observations.requests = reader.varint();
  observations.duration_ms = reader.varint();
  const auto flags = reader.varint();
  auto& missing = observations.gaps;
  missing.has_overflowed = (flags & kRowsOverflowed) != 0;
  missing.has_old_nodes = (flags & kRowsHaveFills) == 0;
  if (missing.has_old_nodes) {
    format = std::min(format, Format::kVersion8);
  } else {
    missing.last_skipped_read = read_observed_time(reader);
    missing.last_skipped_write = read_observed_time(reader);
  }
  while (reader.ok() && !reader.rest().empty()) {
    const PartitionId keyspace(static_cast<std::uint32_t>(reader.varint()));
    const auto prefix = reader.bytes();
    if (prefix.size() > KeyPrefix::kMaxBytes) {
      return std::nullopt;
    }
    observations.keyspaces_[keyspace][Bytes(prefix)] = read_prefix_counts(reader, format);
  }
  return reader.ok() ? std::optional(std::move(observations)) : std::nullopt;
}

}  // namespace kvorum::node
