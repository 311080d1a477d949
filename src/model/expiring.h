// Rows that have a deadline: how many, and how long they still live on average.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace kvorum {

class Expiring {
 public:
  Expiring() = default;
  Expiring(std::size_t rows, std::uint64_t sum) : rows_(rows), sum_(sum) {}
  friend bool operator==(const Expiring&, const Expiring&) = default;

  void add(WallMs deadline) {
    ++rows_;
    sum_ += static_cast<std::uint64_t>(deadline.value());
  }
  void remove(WallMs deadline) {
    --rows_;
    sum_ -= static_cast<std::uint64_t>(deadline.value());
  }
  void add(const Expiring& others) {
    rows_ += others.rows_;
    sum_ += others.sum_;
  }

  std::size_t rows() const { return rows_; }
  std::uint64_t sum() const { return sum_; }
  std::int64_t mean_ms(WallMs now) const {
    if (rows_ == 0) {
      return 0;
    }
    const auto left = sum_ - rows_ * static_cast<std::uint64_t>(now.value());
    return std::max<std::int64_t>(static_cast<std::int64_t>(left), 0) /
           static_cast<std::int64_t>(rows_);
  }

 private:
  std::size_t rows_ = 0;
  std::uint64_t sum_ = 0;  // of the deadlines, modulo 2^64: what they are ahead of now fits
};

}  // namespace kvorum
