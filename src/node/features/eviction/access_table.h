// When and how often keys were used, by key hash. It is a set-associative cache: a new key takes
// the place of the least valuable one in its bucket, so deleted keys need no removal.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/prng.h"
#include "base/time.h"

namespace kvorum::node {

class AccessTable {
 public:
  static constexpr Duration kResolution = 10ms;
  static constexpr std::uint8_t kInitialFrequency = 5;
  static constexpr Duration kMaxIdle = std::chrono::hours(365 * 24);  // that set() takes

  struct Access {
    Duration idle;
    std::uint8_t frequency = 0;  // logarithmic, as in Redis; falls by 1 in each idle minute
  };

  // `by_frequency`: it counts uses, and prefers frequent keys to recent ones.
  AccessTable(bool by_frequency, std::uint64_t seed, Instant now)
      : by_frequency_(by_frequency), random_(seed), started_(now), shards_(kShards) {}

  bool counts_uses() const { return by_frequency_; }
  // The table grows as needed to twice this many entries.
  void expect(std::size_t keys) { wanted_buckets_ = 2 * keys / (kShards * kWays) + 1; }
  // Returns false if this use has told it nothing new.
  bool touch(std::uint64_t hash, Instant now);
  // Replaces what is known about the key.
  void set(std::uint64_t hash, Access access, Instant now);
  // An unknown key counts as unused since the table was made.
  Access find(std::uint64_t hash, Instant now) const;

 private:
  // Each grows on its own, so that growth never takes long.
  static constexpr std::size_t kShards = 1024;
  static constexpr std::size_t kWays = 8;
  static constexpr unsigned kTagBits = 24;

  struct Entry {
    std::uint32_t tag : kTagBits = 0;  // 0: free
    std::uint32_t frequency : 8 = 0;
    std::uint32_t used_at = 0;  // in units of kResolution; wraps after 497 days
  };
  using Bucket = std::array<Entry, kWays>;
  using Shard = std::vector<Bucket>;  // its size is 0 or a power of two

  static std::uint32_t tag_in(std::uint64_t hash);
  static void grow(Shard& shard);
  std::uint32_t ticks(Instant now) const;
  Access access_of(const Entry& entry, Instant now) const;
  Entry& least_valuable(Bucket& bucket, Instant now) const;

  bool by_frequency_;
  Prng random_;
  Instant started_;
  std::vector<Shard> shards_;
  std::size_t wanted_buckets_ = 1;  // of a shard
};

}  // namespace kvorum::node
