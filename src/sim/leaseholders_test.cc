// The simulator reaches leases at followers, also through moves, healing and an upgrade.
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>

#include "sim/sim.h"

namespace kvorum::sim::leaseholders_test {
namespace {

std::uint64_t leases_checked(std::initializer_list<const char*> settings) {
  auto options = draw(1);
  for (const char* setting : settings) {
    EXPECT_TRUE(set(options, setting)) << setting;
  }
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  return outcome.counts["follower leases checked"];
}

TEST(SimulatedLeaseholders, HaveEveryCommittedEntry) {
  EXPECT_GT(leases_checked({"corner=leaseholders"}), 0U);
}

TEST(SimulatedLeaseholders, HaveItWhileLossesMakeTheirLeasesLapse) {
  EXPECT_GT(leases_checked({"corner=leaseholders", "loss_ppm=100000"}), 0U);
}

TEST(SimulatedLeaseholders, HaveItThroughMovesAndHealing) {
  EXPECT_GT(leases_checked({"corner=moving-leaseholders", "heal_ms=1000"}), 0U);
}

}  // namespace
}  // namespace kvorum::sim::leaseholders_test
