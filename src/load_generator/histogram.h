// How often each time was taken, within 0.1 %, as in Gil Tene's HdrHistogram: linear below 2048 ns,
// then 1024 equal steps to each doubling.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace kvorum::load {

// Times in nanoseconds. Those of over an hour count as the longest that is kept, but max() and
// mean() are exact.
class Histogram {
 public:
  Histogram() : Histogram(kDefaultStepBits) {}
  // Divides each doubling into 2^step_bits buckets. Fewer buckets need less memory, and make
  // percentiles less precise.
  explicit Histogram(unsigned step_bits) : step_bits_(step_bits), counts_(index_of(kLongest) + 1) {}

  void record(std::uint64_t ns) {
    ++counts_[index_of(ns < kLongest ? ns : kLongest)];
    ++count_;
    sum_ += ns;
    min_ = ns < min_ ? ns : min_;
    max_ = ns > max_ ? ns : max_;
  }
  // Both histograms must have the same precision.
  void merge(const Histogram& other);

  std::uint64_t count() const { return count_; }
  // All of these are 0 of an empty one.
  std::uint64_t min() const { return count_ == 0 ? 0 : min_; }
  std::uint64_t max() const { return max_; }
  double mean() const;
  // A time that so many of a hundred do not exceed; 0 < percent <= 100. At most 0.1 % above the
  // least such time.
  std::uint64_t percentile(double percent) const;

 private:
  static constexpr unsigned kDefaultStepBits = 10;
  static constexpr int kBits = 42;  // of the longest: 73 minutes
  static constexpr std::uint64_t kLongest = (std::uint64_t{1} << kBits) - 1;

  // The first two doublings' worth of buckets are one nanosecond wide.
  std::size_t index_of(std::uint64_t ns) const {
    const auto doublings = static_cast<std::size_t>(std::bit_width(ns >> (step_bits_ + 1)));
    return (doublings << step_bits_) + (ns >> doublings);
  }
  std::uint64_t highest_of(std::size_t index) const;

  unsigned step_bits_;
  std::vector<std::uint64_t> counts_;
  std::uint64_t count_ = 0;
  std::uint64_t sum_ = 0;
  std::uint64_t min_ = ~std::uint64_t{0};
  std::uint64_t max_ = 0;
};

}  // namespace kvorum::load
