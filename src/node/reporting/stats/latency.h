// How long clients waited for their answers. A request costs a comparison: the clock is read once a
// turn, and what came and was answered together is counted together.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/time.h"
#include "health/fields.h"

namespace kvorum::node {

class Latency {
 public:
  // Of the histogram's buckets, in microseconds; above the last one there is another.
  static constexpr std::array<std::int64_t, 15> kBounds = {
      100,    250,     500,     1'000,   2'500,     5'000,     10'000,   25'000,
      50'000, 100'000, 250'000, 500'000, 1'000'000, 2'500'000, 5'000'000};

  void answered(Instant arrived) {
    if (open_.empty() || open_.back().arrived != arrived) {
      open_.push_back({arrived, 0});
    }
    ++open_.back().requests;
  }
  // The turn's answers leave now.
  void end_turn(Instant now);
  void add(Duration duration, std::uint64_t count);

  status::Histogram histogram() const;

  // For percentiles, each bucket after the first is divided into equal parts, which are at most a
  // tenth of their lower limit wide. They continue beyond the histogram's limits.
  static constexpr std::size_t kParts = 15;
  static constexpr std::size_t kFurtherBounds = 8;
  using Buckets = std::array<std::uint64_t, (kBounds.size() + kFurtherBounds - 1) * kParts + 1>;
  const Buckets& buckets() const { return buckets_; }
  // In microseconds. The last part, which ends at 2,500 s, also counts all longer durations.
  static std::int64_t upper_limit(std::size_t part);

 private:
  struct Group {
    Instant arrived;
    std::uint64_t requests = 0;
  };

  std::vector<Group> open_;  // answered in this turn
  Buckets buckets_{};
  Duration sum_{};
};

}  // namespace kvorum::node
