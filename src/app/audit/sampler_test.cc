#include "app/audit/sampler.h"

#include <gtest/gtest.h>

namespace kvorum::app {
namespace {

class AuditSampling : public testing::Test {
 protected:
  // Returns the records per second. Only a sample of all keys includes the hot key.
  std::uint64_t run(std::uint64_t seconds, std::uint64_t rate, bool is_one_hot_key = false) {
    const auto before = totals_.records;
    for (std::uint64_t tick = 0; tick < 20 * seconds; ++tick) {
      totals_.time += 50ms;
      totals_.requests += rate / 20;
      totals_.records += is_one_hot_key && sample_ > 1 ? 0 : rate / 20 / sample_;
      sample_ = sampler_.update(totals_);
    }
    return (totals_.records - before) / seconds;
  }

  AuditSampler sampler_;
  AuditSampler::Totals totals_;
  std::uint64_t sample_ = 1;
};

TEST_F(AuditSampling, LightTrafficIsRecordedWhole) { EXPECT_EQ(run(60, 2000), 2000U); }

TEST_F(AuditSampling, FollowsTrafficThatBeginsLateAndEnds) {
  run(30, 0);
  const auto rate = run(60, 300'000);
  EXPECT_GE(rate, 1000U);
  EXPECT_LE(rate, 4000U);
  run(3, 100);
  EXPECT_EQ(sample_, 1U);
}

TEST_F(AuditSampling, OneHotKeyIsRecordedPartOfTheTime) {
  run(10, 20'000, true);
  const auto rate = run(60, 20'000, true);
  EXPECT_GE(rate, 500U);
  EXPECT_LE(rate, 4000U);
}

TEST(AuditClassSampling, WeakReadsDoNotDisplaceWritesOrLeaseReads) {
  ClassSampler sampler;
  BySampleClass<check::positions::Traffic> traffic;
  BySampleClass<std::uint64_t> samples{{1, 1, 1}};
  Duration time = {};
  const auto run = [&](const BySampleClass<std::uint64_t>& per_tick) {
    for (int tick = 0; tick < 600; ++tick) {
      for (const auto which : kSampleClasses) {
        traffic[which].requests += per_tick[which];
        traffic[which].records += per_tick[which] / samples[which];
      }
      samples = sampler.update(time += 50ms, traffic);
    }
  };
  run({{20, 1, 1500}});
  EXPECT_EQ(samples[SampleClass::kStrong], 1U);
  EXPECT_GE(samples[SampleClass::kWeak], 8U);
  run({{10'000, 1, 1}});
  EXPECT_GE(samples[SampleClass::kStrong], 64U);
  EXPECT_EQ(samples[SampleClass::kWeak], samples[SampleClass::kStrong]);
  EXPECT_EQ(samples[SampleClass::kLease], 1U);
}

}  // namespace
}  // namespace kvorum::app
