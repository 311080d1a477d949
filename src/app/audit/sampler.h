// Chooses the sample of an audit without --sample, and follows the traffic as it changes.
#pragma once

#include <cstdint>

#include "base/time.h"
#include "check/positions/history.h"

namespace kvorum::app {

class AuditSampler {
 public:
  static constexpr std::uint64_t kRecordsPerSecond = 2000;

  // Since the start of the audit.
  struct Totals {
    Duration time = {};
    std::uint64_t requests = 0;  // sampled or not
    std::uint64_t records = 0;
  };

  // Returns N, to record one of N keys from now on. It is a power of two, so that a smaller sample
  // is part of every larger one.
  std::uint64_t update(const Totals& now, std::uint64_t per_second = kRecordsPerSecond);

 private:
  Totals window_start_;
  std::uint64_t sample_ = 1;
};

// Divides the records per second among the busy classes of requests, so that a rare class is
// recorded whole beside any number of other requests.
class ClassSampler {
 public:
  BySampleClass<std::uint64_t> update(Duration time,
                                      const BySampleClass<check::positions::Traffic>& traffic);

 private:
  BySampleClass<AuditSampler> samplers_;
};

}  // namespace kvorum::app
