// Consistency levels that the cluster stores for keyspaces, key prefixes and users
// (docs/developing/policies.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "model/levels/level.h"

namespace kvorum {

struct PrefixPolicy {
  Bytes prefix;
  Level level;
  friend bool operator==(const PrefixPolicy&, const PrefixPolicy&) = default;
};

// The policies of one keyspace, sorted by prefix.
class PrefixPolicies {
 public:
  static constexpr std::size_t kMaxPrefixBytes = 256;
  static constexpr std::size_t kMaxPerCluster = 256;

  bool empty() const { return policies_.empty(); }
  std::span<const PrefixPolicy> all() const { return policies_; }
  // The policy with the longest prefix of `key`, or null.
  const PrefixPolicy* match(ByteView key) const;
  // `prefix` is not empty.
  void set(ByteView prefix, const Level& level);
  // Returns whether there was such a policy.
  bool erase(ByteView prefix);
  friend bool operator==(const PrefixPolicies& a, const PrefixPolicies& b) {
    return a.policies_ == b.policies_;
  }

 private:
  // Lets match() compare most keys by their first 8 bytes alone.
  struct Entry {
    std::uint64_t head = 0;  // those bytes, big-endian and padded with zeros
    std::uint64_t mask = 0;  // of the bytes without the padding
    std::size_t size = 0;
    std::size_t parent = 0;  // the policy with the longest proper prefix, counted from 1; or 0
  };

  void build_index();

  std::vector<PrefixPolicy> policies_;
  std::vector<Entry> index_;  // one for each policy
};

// The W and R that the keys with a prefix had before its policy changed.
struct EarlierCounts {
  Bytes prefix;
  std::uint8_t w = 1;
  std::uint8_t r = 1;
  friend bool operator==(const EarlierCounts&, const EarlierCounts&) = default;
};

// A change of a keyspace's policies that is not yet in force everywhere. It ends once every member
// has stored it and, in a leaderless keyspace, a later anti-entropy round has completed.
struct Transition {
  std::uint64_t version = 0;  // of the keyspace table that last began or extended it
  // Leaderless keyspaces use at least these earlier values meanwhile.
  std::uint8_t least_w = 1;    // for every write
  std::uint8_t w = 1;          // for writes at the keyspace's default level
  std::uint8_t r = 1;          // for reads at that level
  std::uint32_t flush_ms = 0;  // the shorter interval is the stronger one
  // One for each prefix whose policy has changed, from cluster version 22 on.
  std::vector<EarlierCounts> prefixes = {};

  // Raises the earlier counts of the prefix to those of `met`.
  void keep_counts(ByteView prefix, const Level& met);
  // `met`, with at least the earlier counts of the key, up to `n`. `policy` is the one that the key
  // has now, or null.
  Level with_earlier_counts(ByteView key, const PrefixPolicy* policy, Level met,
                            std::uint8_t n) const;
  friend bool operator==(const Transition&, const Transition&) = default;
};

// For the keyspace table. It has no spaces, and percent_decode() reverses it.
Bytes escape_prefix(ByteView prefix);
// The rest of the table's line "+transition".
Bytes encode_transition(const Transition& transition);
std::optional<Transition> decode_transition(ByteView line);

}  // namespace kvorum
