// What the advisor has observed, by keyspace and key prefix, in a table of limited size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/keyspace.h"
#include "model/level.h"

namespace kvorum::node {

// How often keys were used in ways that a stale read can break.
struct KeyUses {
  std::uint64_t locks = 0;  // conditional writes
  std::uint64_t counters = 0;
  std::uint64_t watches = 0;
  std::uint64_t scripts = 0;
  // Writes of a key that their connection has just read. Only this count depends on samples.
  std::uint64_t rewrites = 0;
  std::uint64_t queues = 0;  // commands that take an item away or wait for one

  void add(const KeyUses& other);
  bool any() const { return locks + counters + watches + scripts + rewrites + queues > 0; }
};

struct PrefixCounts {
  // Estimates: each sample counts for the requests that it stands for.
  std::uint64_t reads = 0;
  std::uint64_t local_reads = 0;
  std::uint64_t explicit_reads = 0;  // their request or connection chose the level
  std::uint64_t compared_reads = 0;
  std::uint64_t stale_reads = 0;  // of the compared ones, without those that failed
  std::uint64_t failed_reads = 0;
  std::uint64_t saved_us = 0;  // sum over the compared reads that did not fail
  std::uint64_t stale_us = 0;  // sum over the stale reads
  std::uint64_t writes = 0;
  std::uint64_t found_reads = 0;   // of keys that exist
  std::uint64_t recent_reads = 0;  // of those, within about a second after a write of the key
  // Samples of the compared reads.
  std::uint64_t samples = 0;
  std::uint64_t stale_samples = 0;
  std::uint64_t failed_samples = 0;
  std::uint64_t max_stale_us = 0;

  std::uint64_t conflicts = 0;
  KeyUses uses;
  KeyUses unplaced_uses;  // only with the empty prefix: of keys whose prefix found no room
  // Of the latest sampled read.
  Level level;
  bool is_level_local = false;
  WallMs last_read;
  bool is_merged = false;  // it also counts all longer prefixes, because there were too many

  void add(const PrefixCounts& other);
};

class Observations {
 public:
  // Each keyspace may also have a row for the empty prefix, which takes the keys without room.
  static constexpr std::size_t kMaxRows = 512;
  static constexpr std::size_t kMaxChildren = 16;  // rows under one parent prefix

  using Rows = std::map<Bytes, PrefixCounts, std::less<>>;
  // By the first partition, whose number a new keyspace never reuses.
  using ByKeyspace = std::map<PartitionId, Rows>;

  // The result is valid until the next call.
  PrefixCounts& row(PartitionId keyspace, ByteView key) { return *place(keyspace, key).row; }
  void add_uses(PartitionId keyspace, ByteView key, const KeyUses& uses);
  void forget_dropped(const KeyspaceTable& table);
  // Adds another node's observations. The result may exceed kMaxRows.
  void merge(Observations&& other);

  const ByKeyspace& keyspaces() const { return keyspaces_; }
  // kVersion7 lacks queues, found_reads and recent_reads. The node that asks chooses the format.
  enum class Format : std::uint8_t { kVersion7, kVersion8 };
  Bytes encode(Format format) const;
  static std::optional<Observations> decode(ByteView bytes, Format format);

  std::uint64_t requests = 0;     // all data commands, sampled or not
  std::uint64_t duration_ms = 0;  // after merge(): the longest
  bool has_overflowed = false;

 private:
  struct Place {
    PrefixCounts* row;
    bool is_overflow = false;
  };

  Place place(PartitionId keyspace, ByteView key);
  std::size_t size() const;

  ByKeyspace keyspaces_;
};

}  // namespace kvorum::node
