// What the advisor has observed, by keyspace and key prefix, in a table of limited size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/cluster/peer_command.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"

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

// An estimate from weighted samples.
struct SampledCount {
  std::uint64_t total = 0;
  std::uint64_t samples = 0;
  std::uint64_t variance = 0;

  void add_sample(std::uint64_t weight) { add({weight, 1, weight * (weight - 1)}); }
  void add(const SampledCount& other);
  static void each_field(auto& self, auto& field) {
    field(self.total, self.samples, self.variance);
  }
};

// Writes other than deletions and changes of a TTL.
struct StoredValues {
  SampledCount all;
  std::uint64_t overwrites = 0;       // of keys that existed
  std::uint64_t late_overwrites = 0;  // of those, over a second after the previous write

  void add(const StoredValues& other);
  static void each_field(auto& self, auto& field) {
    field(self.all, self.overwrites, self.late_overwrites);
  }
};

struct PrefixCounts {
  // A node's first writes, until it sees a read or the writes pause.
  struct Load {
    StoredValues stores;
    WallMs ended;

    static void each_field(auto& self, auto& field) { field(self.stores, self.ended); }
  };

  // Estimates: each sample counts for the requests that it stands for.
  std::uint64_t reads = 0;
  std::uint64_t local_reads = 0;
  std::uint64_t explicit_reads = 0;  // their request or connection chose the level
  std::uint64_t compared_reads = 0;
  std::uint64_t stale_reads = 0;    // of the compared ones, without those that failed
  std::uint64_t missed_reads = 0;   // of the stale ones: the node lacked the key
  std::uint64_t deleted_reads = 0;  // of the stale ones: only the node still had it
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

  std::uint64_t followed_samples = 0;     // reads after which a replica of their key was watched
  std::uint64_t overwritten_samples = 0;  // reads whose value was soon replaced, except `rewrites`
  SampledCount fills;                     // misses whose key was soon written
  StoredValues stores;                    // without those of `loads`
  std::vector<Load> loads;
  WallMs first_read;

  std::uint64_t conflicts = 0;
  KeyUses uses;
  KeyUses unplaced_uses;  // only with the empty prefix: of keys whose prefix found no room
  // Of the latest sampled read.
  Level level;
  bool is_level_local = false;
  WallMs last_read;
  bool is_merged = false;  // it also counts all longer prefixes, because there were too many

  void add(const PrefixCounts& other);
  void note_read(WallMs time);
  // Where a write at this time counts.
  StoredValues& stores_at(WallMs now);
};

class Observations {
 public:
  // Each keyspace may also have a row for the empty prefix, which takes the keys without room.
  static constexpr std::size_t kMaxRows = 512;
  static constexpr std::size_t kMaxChildren = 16;  // rows under one parent prefix

  using Rows = std::map<Bytes, PrefixCounts, std::less<>>;
  // By the original partition, whose number a new keyspace never reuses.
  using ByKeyspace = std::map<PartitionId, Rows>;

  // What the rows may lack.
  struct Gaps {
    bool has_overflowed = false;
    bool has_silent_nodes = false;
    // When a node last had too many requests to sample them all.
    WallMs last_skipped_read;
    WallMs last_skipped_write;
  };

  // The result is valid until the next call.
  PrefixCounts& row(PartitionId keyspace, ByteView key) { return *place(keyspace, key).row; }
  void add_uses(PartitionId keyspace, ByteView key, const KeyUses& uses);
  void forget_dropped(const KeyspaceTable& table);
  // Adds another node's observations. The result may exceed kMaxRows.
  void merge(Observations&& other);

  const ByKeyspace& keyspaces() const { return keyspaces_; }
  Bytes encode() const;
  static std::optional<Observations> decode(ByteView bytes);

  std::uint64_t requests = 0;     // all data commands, sampled or not
  std::uint64_t duration_ms = 0;  // after merge(): the longest
  Gaps gaps;

 private:
  struct Place {
    PrefixCounts* row;
    bool is_overflow = false;
  };

  Place place(PartitionId keyspace, ByteView key);
  std::size_t size() const;

  ByKeyspace keyspaces_;
};

// It is answered with the receiver's Observations.
struct ObservationsRequest {
  static constexpr PeerOp kOp = PeerOp::kObservations;
  bool resets = false;

  static void each_field(auto& self, auto& field) {
    std::uint8_t format = 2;  // nobody reads it, but it is part of the released bytes
    field.command_header(self.resets, format);
    field.arguments();
  }
};

}  // namespace kvorum::node
