#include "load_generator/histogram.h"

#include <algorithm>
#include <cmath>

#include "base/check.h"

namespace kvorum::load {

void Histogram::merge(const Histogram& other) {
  CHECK(step_bits_ == other.step_bits_);
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    counts_[i] += other.counts_[i];
  }
  count_ += other.count_;
  sum_ += other.sum_;
  min_ = std::min(min_, other.min_);
  max_ = std::max(max_, other.max_);
}

double Histogram::mean() const {
  return count_ == 0 ? 0 : static_cast<double>(sum_) / static_cast<double>(count_);
}

std::uint64_t Histogram::percentile(double percent) const {
  if (count_ == 0) {
    return 0;
  }
  const auto rank = std::clamp(std::ceil(percent / 100 * static_cast<double>(count_)), 1.0,
                               static_cast<double>(count_));
  std::uint64_t left = static_cast<std::uint64_t>(rank);
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    if (counts_[i] >= left) {
      return std::clamp(highest_of(i), min_, max_);
    }
    left -= counts_[i];
  }
  return max_;
}

// Returns the longest time that falls into a bucket.
std::uint64_t Histogram::highest_of(std::size_t index) const {
  if (index == counts_.size() - 1) {
    return ~std::uint64_t{0};  // whatever was too long
  }
  const auto doublings = std::max<std::size_t>(index >> step_bits_, 1) - 1;
  const auto step = index - (doublings << step_bits_);
  return ((std::uint64_t{step} + 1) << doublings) - 1;
}

}  // namespace kvorum::load
