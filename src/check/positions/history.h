// The history of an audit: requests with their positions instead of their values
// (docs/reference/positions.md).
#pragma once

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <compare>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "check/positions/names.h"
#include "check/positions/prefix_table.h"
#include "model/audit_record.h"
#include "model/levels/level.h"

namespace kvorum::check::positions {

// Numbers distinct values from 0, so that millions of requests can share them.
template <class Value>
class Numbered {
 public:
  std::uint32_t add(const Value& value) {
    const auto [at, is_new] = numbers_.try_emplace(value, size());
    if (is_new) {
      values_.push_back(value);
    }
    return at->second;
  }
  const Value& operator[](std::uint32_t number) const { return values_[number]; }
  std::uint32_t size() const { return static_cast<std::uint32_t>(values_.size()); }

 private:
  std::map<Value, std::uint32_t> numbers_;
  std::vector<Value> values_;
};

// Positions are comparable only within one of these, and if it is leaderless, only for one key.
struct Partition {
  std::uint64_t epoch = 0;
  PartitionId id = {};
  bool is_leaderless = false;

  friend auto operator<=>(const Partition&, const Partition&) = default;
};

// One connection of the auditor to a node. It has its own event counter and session numbers.
struct Recording {
  NodeId node = {};
  std::uint32_t number = 0;

  friend auto operator<=>(const Recording&, const Recording&) = default;
};

// Requests to which the same rules apply; a row of the report.
struct Group {
  std::string keyspace = {};
  std::string prefix = {};
  bool is_write = false;
  Level level = {};
  // Leaderless only: W or R (0: no guarantee), and N.
  std::uint8_t quorum = 0;
  std::uint8_t replicas = 0;

  bool is_leaderless() const { return replicas != 0; }
  auto fields() const {
    return std::tie(keyspace, prefix, is_write, level.kind, level.bound_ms, level.bound_versions,
                    level.w, level.r, level.sloppy, quorum, replicas);
  }
  friend bool operator<(const Group& a, const Group& b) { return a.fields() < b.fields(); }
};

// A request with several sampled keys has one of these for each.
struct Request {
  // By the auditor's clock, it began after `start` and ended before `end`.
  Duration start = {};
  Duration end = {};
  // By its recording's counter.
  std::uint64_t start_event = 0;
  std::uint64_t end_event = 0;
  std::uint64_t session = 0;  // 0: none
  std::uint64_t key = 0;      // a hash; 0: none
  // Ordered: the log index, and a write's place in that entry (0 for a read). Leaderless: the
  // timestamp of the key's winning write, and 0.
  std::uint64_t position = 0;
  std::uint32_t tiebreak = 0;
  // Numbers in the tables of the history.
  std::uint32_t partition = 0;
  std::uint32_t recording = 0;
  std::uint32_t group = 0;
  // How far inside its interval it probably ran. No verdict depends on these.
  std::uint32_t start_slack_us = 0;
  std::uint32_t end_slack_us = 0;
  // As in AuditRequest.
  std::int32_t lifetime_ms = -1;
  bool has_several_keys = false;
  bool is_miss = false;
  bool is_synced = false;
  bool is_merged = false;

  bool has_position() const { return !is_miss && !is_merged; }
  Duration estimated_start() const { return start + std::chrono::microseconds(start_slack_us); }
  Duration estimated_end() const { return end - std::chrono::microseconds(end_slack_us); }
};
static_assert(sizeof(Request) == 88, "the reference states the memory of an audit");

// A key of an ordered partition changed at this index.
struct Change {
  std::uint32_t partition = 0;
  std::uint64_t key = 0;  // 0: all keys
  std::uint64_t index = 0;

  friend auto operator<=>(const Change&, const Change&) = default;
  friend std::size_t hash_value(const Change& change) {
    return boost::hash_value(std::tie(change.partition, change.key, change.index));
  }
};

// A time during which a node's requests were not recorded.
struct Gap {
  NodeId node = {};
  Duration start = {};
  Duration end = {};
  std::string reason = {};
};

// What an audit recorded, and what it missed.
struct Coverage {
  Duration duration = {};
  std::int64_t started_ms = 0;  // since 1970, by the auditor's clock; 0: unknown
  std::uint64_t sample = 1;     // one of so many keys
  // If that applied only to weak reads, or only to the requests of another class.
  std::optional<BySampleClass<std::uint64_t>> class_samples = {};
  std::string prefix = {};
  std::uint64_t seen = 0;     // requests, sampled or not
  std::uint64_t dropped = 0;  // requests
  std::uint64_t dropped_changes = 0;
  std::map<std::string, std::uint64_t> unchecked = {};  // requests by reason
  std::vector<Gap> gaps = {};
  std::vector<std::string> notes = {};
};

// Since the start of the audit.
struct Traffic {
  std::uint64_t requests = 0;  // sampled or not
  std::uint64_t records = 0;
};

struct History {
  std::deque<Request> requests;  // in any order
  boost::unordered_flat_set<Change> changes;
  Numbered<Partition> partitions;
  Numbered<Recording> recordings;
  Numbered<Group> groups;
  PrefixTable prefixes;                                                  // shared by the collectors
  boost::unordered_flat_map<std::uint32_t, std::vector<AuditDot>> dots;  // by leaderless request
  std::set<std::uint64_t> context_keys;  // that were written with KV.CONTEXT
  // By leaderless partition: the same for all epochs between which replicas have only restarted.
  // It is not part of a Partition, because nodes of release 0.7.0 do not report it.
  std::map<std::uint32_t, std::uint64_t> lineages;
  Coverage coverage;
  // These are not saved.
  Names names;
  BySampleClass<Traffic> traffic;
  std::uint64_t recorded_requests = 0;

  const Group& group_of(std::uint32_t request) const { return groups[requests[request].group]; }
  std::span<const AuditDot> dots_of(std::uint32_t request) const {
    const auto found = dots.find(request);
    return found == dots.end() ? std::span<const AuditDot>() : found->second;
  }
  // 0: unknown.
  std::uint64_t lineage_of(std::uint32_t partition) const {
    const auto found = lineages.find(partition);
    return found != lineages.end() ? found->second : 0;
  }
  // Records that disagree, as one that overlaps a flush may, leave the lineage unknown.
  std::uint32_t add_partition(const Partition& partition, std::uint64_t lineage) {
    const auto number = partitions.add(partition);
    if (lineage != 0) {
      auto& known = lineages.try_emplace(number, lineage).first->second;
      known = known == lineage ? lineage : 0;
    }
    return number;
  }
  std::size_t records() const { return requests.size() + changes.size(); }
  std::vector<Change> sorted_changes() const {
    std::vector<Change> sorted(changes.begin(), changes.end());
    std::sort(sorted.begin(), sorted.end());
    return sorted;
  }
};

}  // namespace kvorum::check::positions
