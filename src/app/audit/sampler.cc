#include "app/audit/sampler.h"

#include <algorithm>
#include <bit>

namespace kvorum::app {
namespace {

constexpr std::uint64_t kSparsestSample = std::uint64_t{1} << 20;

std::uint64_t record_budget(Duration time) {
  return 1 + static_cast<std::uint64_t>(time / 1ms) * AuditSampler::kRecordsPerSecond / 1000;
}

}  // namespace

std::uint64_t AuditSampler::update(const Totals& now) {
  const auto window = now.time - window_start_.time;
  const auto records = now.records - window_start_.records;
  const bool too_many = records > 2 * record_budget(std::max<Duration>(window, 1s));
  if (!too_many && window < 1s) {
    return sample_;
  }
  const auto for_uniform_keys =
      std::bit_ceil((now.requests - window_start_.requests) / record_budget(window));
  if (too_many) {
    sample_ = std::min(std::max(2 * sample_, for_uniform_keys), kSparsestSample);
  } else if (sample_ > 1 && records < record_budget(window) / 2 &&
             now.records < record_budget(now.time)) {
    // A hot key is recorded wholly or not at all. The total budget limits how often it returns.
    sample_ = std::min(sample_ / 2, for_uniform_keys);
  }
  window_start_ = now;
  return sample_;
}

}  // namespace kvorum::app
