// What the levels of leaderless keyspaces do not promise, shown by histories that the production
// code made in the simulator.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/test_size.h"
#include "check/judge.h"
#include "sim/sim.h"

namespace kvorum::lab {
namespace {

using std::chrono_literals::operator""s;

// Clients of leaderless keyspaces alone, on a network without faults.
sim::Options calm(std::uint64_t seed, std::int64_t level) {
  sim::Options options;
  options.seed = seed;
  options.nodes = 3;
  options.clients = 0;
  options.free_clients = 12;
  options.free_operations = 2000;
  options.free_keys = 2;
  options.free_level = level;
  options.delay_mean_us = 2'000;
  return options;
}

// What clients of one keyspace did.
check::History of(const sim::Outcome& run, const std::string& keyspace) {
  check::History history;
  for (const auto& record : run.history) {
    if (record.key.starts_with(keyspace + "/")) {
      history.add(record);
    }
  }
  return history;
}

check::Answer judged(const check::History& history, check::ModelKind model) {
  return check::judge(history, {model, 0}, check::Budget(10s, std::size_t{1} << 30)).answer;
}

TEST(Produced, EventualIsWeakerThanSequential) {
  int violations = 0;
  for (std::uint64_t seed = 1; violations == 0 && seed <= 100; ++seed) {
    auto options = calm(seed, 1);
    options.free_clients = 48;  // only one in six uses `fast`
    const auto run = sim::run(options);
    ASSERT_EQ(run.failure, sim::Failure::kNone) << run.why;  // so the replicas are equal at the end
    violations +=
        judged(of(run, "fast"), check::ModelKind::kSequential) == check::Answer::kViolation;
  }
  EXPECT_GT(violations, 0);
}

TEST(Produced, CausalIsWeakerThanSequential) {
  SKIP_UNLESS_LONG_RUN();
  int violations = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    auto options = calm(seed, 0);
    options.talk_percent = 100;
    options.session_deletes = seed % 5 == 0 ? 1 : 0;
    const auto run = sim::run(options);
    ASSERT_EQ(run.failure, sim::Failure::kNone) << run.why;
    const auto history = of(run, "talk");
    ASSERT_GT(history.operations.size(), 1'000U);
    // This is ccv, except for reads of siblings after a delete, which satisfy only cc.
    EXPECT_NE(judged(history, check::ModelKind::kLevels), check::Answer::kViolation) << seed;
    violations += judged(history, check::ModelKind::kSequential) == check::Answer::kViolation;
  }
  EXPECT_GT(violations, 0);
}

// R + W > N on every request. Nodes hear the time with their leader's heartbeats. Where these are
// rare and clocks drift or jump, a later write at a slow clock loses against an earlier one that it
// has not seen.
TEST(Produced, OverlappingQuorumsAreNotLinearizable) {
  SKIP_UNLESS_LONG_RUN();
  int violations = 0;
  for (std::uint64_t seed = 1; violations == 0 && seed <= 100; ++seed) {
    auto options = calm(seed, 2);
    options.nodes = 7;
    options.free_clients = 6;
    options.free_operations = 1000;
    options.free_keys = 1;
    options.offset_ms = 200;
    options.clock_ms = 100;
    options.drift_ppm = 200'000;
    options.heartbeat_ms = 700;
    options.election_ms = 1600;
    options.delay_mean_us = 20'000;
    options.loss_ppm = 50'000;
    const auto run = sim::run(options);
    ASSERT_EQ(run.failure, sim::Failure::kNone) << run.why;  // so the replicas are equal at the end
    violations +=
        judged(of(run, "fast"), check::ModelKind::kLinearizable) == check::Answer::kViolation;
  }
  EXPECT_GT(violations, 0);
}

}  // namespace
}  // namespace kvorum::lab
