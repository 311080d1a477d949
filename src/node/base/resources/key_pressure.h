// Which keyspaces may add keys on one node (docs/operating/limits.md, Memory for keys). Each node
// assesses its own memory, and reports the result to the others.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "model/cluster/peer_command.h"
#include "node/base/reserve.h"

namespace kvorum::node {

// Eviction starts below the limit, so that writes rarely wait for it.
inline constexpr std::uint64_t kKeyEvictionStartPercent = 96;

// In ascending severity.
enum class KeyAdmission : std::uint8_t {
  kOpen,
  kWait,     // for eviction
  kRefused,  // except to workers
};

struct KeyPressure {
  static constexpr PeerOp kOp = PeerOp::kKeyPressure;

  std::uint64_t limit = 0;  // bytes; 0: none
  std::uint64_t used = 0;
  // What the largest keyspace has added beyond the limit, for example by writes that were in
  // flight. It does not reduce the reserve of the others, and is at most as large.
  std::uint64_t overshoot = 0;
  // The keyspace with the most key memory, followed by those that it may just have overtaken.
  std::vector<KeyspaceId> largest = {};
  bool evicts = false;  // the first of them
  NodeId awaited = {};  // the silent replica for which its expired and deleted records are kept
  // The smaller caches whose writes wait until they have evicted `surplus` bytes.
  std::vector<KeyspaceId> waiting = {};
  std::uint64_t surplus = 0;

  std::uint64_t reserve() const { return reserve_of(limit); }
  bool is_full() const { return limit != 0 && used >= limit; }
  bool is_half_full() const { return limit != 0 && used >= limit / 2; }
  bool is_largest(KeyspaceId keyspace) const;
  KeyAdmission admission(KeyspaceId keyspace) const;
  // Of the workers' reserve, in percent. That of the smaller keyspaces follows their own reserve.
  unsigned workers_reserve_used(bool of_largest) const;
  // Whether the two differ only in sizes.
  bool has_same_effect(const KeyPressure& other) const;

  static void each_field(auto& self, auto& field) {
    field(self.limit, self.used, self.overshoot, self.evicts, self.awaited, self.surplus,
          self.largest, self.waiting);
  }
  friend bool operator==(const KeyPressure&, const KeyPressure&) = default;
};

// Of one keyspace on one node.
struct KeyUsage {
  KeyspaceId keyspace;
  std::uint64_t bytes = 0;  // without what its partitions take when they are empty
  bool can_evict = false;
};

// Turns a node's successive measurements into its KeyPressure, and into evictions.
class KeyAssessor {
 public:
  struct Eviction {
    std::uint64_t bytes = 0;
    Instant stuck_at;  // unless the keyspace shrinks
  };
  using Evictions = std::map<KeyspaceId, Eviction>;

  // Eviction can be stuck, for example without a majority. After `max_wait` no write waits for it,
  // because those that add no key can still run.
  KeyPressure assess(std::uint64_t limit, std::uint64_t used, std::span<const KeyUsage> keyspaces,
                     Instant now, Duration max_wait);
  const Evictions& evictions() const { return evictions_; }

 private:
  struct Size {
    std::uint64_t bytes = 0;
    std::uint64_t growth = 0;  // since the node passed the mark at which eviction starts
    bool has_shrunk = false;
  };

  void track_sizes(const KeyPressure& pressure, std::span<const KeyUsage> keyspaces);
  // What the caches other than the largest keyspace have to evict.
  std::map<KeyspaceId, std::uint64_t> surplus_of_caches(const KeyPressure& pressure,
                                                        std::span<const KeyUsage> keyspaces) const;

  std::uint64_t largest_bytes_ = 0;
  std::uint64_t overshoot_ = 0;
  std::map<KeyspaceId, Size> sizes_;
  Evictions evictions_;
};

}  // namespace kvorum::node
