#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "commands/command_table.h"
#include "health/text.h"
#include "node/base/disk.h"
#include "node/dispatch/test_dispatch.h"
#include "node/reporting/staleness/module.h"
#include "node/reporting/stats/module.h"

namespace kvorum::node::stats_module_test {
namespace {

using testing::HasSubstr;

struct StatisticsTest : SessionFixture {
  struct Get final : Request {
    explicit Get(bool found) : Request(Kind::kOther, Access::kRead) { hit = found; }
    void reply(Session&) override {}
  };
  Statistics statistics{runtime, sessions};
};

TEST_F(StatisticsTest, CountsHitsAndMeasuresUntilEndOfIteration) {
  for (const bool found : {true, true, false}) {
    statistics.on_finished(session, {std::make_unique<Get>(found), now().mono});
  }
  elapse(2ms);
  statistics.end_iteration(out);
  EXPECT_EQ(statistics.counters().lookups.hits, 2U);
  EXPECT_EQ(statistics.counters().lookups.misses, 1U);
  EXPECT_THAT(status::to_text(statistics.reads().histogram()), HasSubstr("inf=3,sum=6000"));
  EXPECT_THAT(status::to_text(statistics.writes().histogram()), HasSubstr("inf=0"));
}

TEST(DiskSyncTime, IsMeasuredOncePerGroupCommitAndOnlyWithASync) {
  const auto memory = store::open_mem();
  Instant clock;
  Disk disk(*memory, [&clock] { return clock += 3ms; });
  const auto write = [&disk](bool sync) {
    store::Batch batch;
    batch.operations.push_back(put_version(kOldestVersion));
    batch.sync = sync;
    std::vector<DiskDone> done;
    disk.run({WriteJob{1, batch}, WriteJob{2, batch}}, done);
    EXPECT_EQ(done.size(), 1U);
    return std::get<WriteDone>(done.at(0)).sync_time;
  };
  EXPECT_EQ(write(false), std::nullopt);
  EXPECT_EQ(write(true), std::optional<Duration>(3ms));
}

struct StatsModuleTest : DispatchFixture {
  Statistics statistics{runtime, sessions};
  MembersModule members{{runtime, handlers, partitions, ordered, cluster, auth.peers, leaderless}};
  StalenessModule staleness{
      {runtime, partitions, cluster, ordered.groups, leaderless.replica, leaderless.fencing, disk}};
  StatsModule stats{{runtime, sessions, handlers, disk, memory, partitions, statistics, cluster,
                     auth, ordered, leaderless, members, admission, dispatch, pubsub, eviction,
                     staleness.meter(), cluster_port.slots()}};
};

TEST_F(StatsModuleTest, ReadinessDependsOnLevelAndDiskSpace) {
  EXPECT_EQ(stats.readiness.state(false), status::Condition::kNoLeader);
  options.read_level.kind = LevelKind::kPrefix;
  disk.on_space({.low = true, .room = 0});
  EXPECT_EQ(stats.readiness.state(false), status::Condition::kReady);
  EXPECT_EQ(stats.readiness.state(true), status::Condition::kDiskFull);
}

}  // namespace
}  // namespace kvorum::node::stats_module_test
