#include "app/common/admin/health_screen.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvorum::app::health_screen_test {
namespace {

using testing::ContainsRegex;

TEST(HealthScreen, ListsRunningAndStalledCatchUps) {
  status::Health health;
  EXPECT_EQ(catch_up_table(health), "");
  health.catch_ups = {{NodeId(3), "snapshot", "main", 2, 20 << 20, 80 << 20, 2 << 20, 10, 30},
                      {NodeId(4), "log", "db1", 1, 0, 2 << 20, 0, 300}};
  const auto screen = health_screen(health, false);
  EXPECT_THAT(screen, ContainsRegex("snapshot +3 +main +2 +2.* MB +8.* MB +2.* MB/s +10s +30s"));
  EXPECT_THAT(screen, ContainsRegex("log +4 +db1 +1 .* 0.*/s +5m +stalled"));
}

TEST(HealthScreen, ShowsWhichKeyspacesHaveLeasesAtFollowers) {
  status::Health health;
  auto& keyspace = health.keyspaces.emplace_back();
  keyspace.name = "main";
  keyspace.leaders = {NodeId(2)};
  EXPECT_THAT(health_screen(health, true), testing::Not(ContainsRegex("leaseholders")));
  keyspace.leaseholders = "all";
  EXPECT_THAT(health_screen(health, true), ContainsRegex("main .* 2 .leaseholders=all."));
}

}  // namespace
}  // namespace kvorum::app::health_screen_test
