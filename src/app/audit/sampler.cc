#include "app/audit/sampler.h"

#include <algorithm>
#include <bit>

namespace kvorum::app {
namespace {

constexpr std::uint64_t kSparsestSample = std::uint64_t{1} << 20;

}  // namespace

std::uint64_t AuditSampler::update(const Totals& now, std::uint64_t per_second) {
  const auto record_budget = [per_second](Duration time) {
    return 1 + static_cast<std::uint64_t>(time / 1ms) * per_second / 1000;
  };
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

BySampleClass<std::uint64_t> ClassSampler::update(
    Duration time, const BySampleClass<check::positions::Traffic>& traffic) {
  static constexpr auto kBusyPerSecond = AuditSampler::kRecordsPerSecond / 10;
  const auto busy = std::ranges::count_if(traffic.values, [time](const auto& one) {
    return one.records > kBusyPerSecond * static_cast<std::uint64_t>(1 + time / 1s);
  });
  const auto per_second = AuditSampler::kRecordsPerSecond /
                          std::max<std::uint64_t>(static_cast<std::uint64_t>(busy), 1);
  BySampleClass<std::uint64_t> samples;
  for (const auto which : kSampleClasses) {
    samples[which] = samplers_[which].update(
        {time, traffic[which].requests, traffic[which].records}, per_second);
  }
  // A read is found stale only if the writes of its key are recorded.
  auto& weak = samples[SampleClass::kWeak];
  weak = std::max(weak, samples[SampleClass::kStrong]);
  return samples;
}

}  // namespace kvorum::app
