// Picks requests at random: all of them on a quiet node, and at most about 100 a second otherwise.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/prng.h"
#include "base/time.h"

namespace kvorum::node {

class SampleRate {
 public:
  static constexpr std::uint64_t kSamplesPerSecond = 100;
  static constexpr std::uint64_t kMaxMeanGap = 65536;

  explicit SampleRate(std::uint64_t seed) : random_(seed) {}

  // Call it for each request. If it returns true, take() must follow.
  bool is_due() { return --countdown_ == 0; }
  // Returns the number of requests that this sample stands for.
  std::uint64_t take() {
    const auto weight = mean_gap_;
    // A sudden burst does not wait for adapt().
    if (++samples_ >= kBurstSamples && samples_ % kSamplesPerDoubling == 0) {
      mean_gap_ = std::min(2 * mean_gap_, kMaxMeanGap);
    }
    start_gap();
    return weight;
  }
  // Sets the rate from the requests since the last call, which was `elapsed` ago.
  void adapt(Duration elapsed) {
    const auto ms = static_cast<std::uint64_t>(std::max<std::int64_t>(elapsed / 1ms, 1));
    const auto per_second = (requests() - adapted_at_) * 1000 / ms;
    mean_gap_ = std::clamp<std::uint64_t>(per_second / kSamplesPerSecond,
                                          per_second < kBusyRate ? 1 : kMinBusyGap, kMaxMeanGap);
    adapted_at_ = requests();
    samples_ = 0;
    start_gap();
  }

  std::uint64_t requests() const { return due_at_ - countdown_; }
  Prng& random() { return random_; }

 private:
  // A sample costs a third of a pipelined GET, which a busy node should not notice.
  static constexpr std::uint64_t kBusyRate = 1000;  // requests a second
  static constexpr std::uint64_t kMinBusyGap = 64;
  static constexpr std::uint64_t kBurstSamples = 256;
  static constexpr std::uint64_t kSamplesPerDoubling = 16;

  // Gaps are random, because a fixed one could always hit the same step of a request pattern.
  void start_gap() {
    const auto gap = 1 + random_.below(2 * mean_gap_ - 1);
    due_at_ = requests() + gap;
    countdown_ = gap;
  }

  std::uint64_t countdown_ = 1;
  std::uint64_t due_at_ = 1;  // requests() at the next sample
  std::uint64_t mean_gap_ = 1;
  std::uint64_t samples_ = 0;     // since adapt()
  std::uint64_t adapted_at_ = 0;  // requests() at that time
  Prng random_;
};

}  // namespace kvorum::node
