// What the nodes report in INFO health and INFO events.
#include "health/health_text.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::health_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class ClusterHealthTest : public ForwardingFixture {
 protected:
  void SetUp() override {
    start(6, [](Options& options) {
      options.resource_usage = [] { return status::ResourceUsage(); };
    });
  }
  status::Health health(std::uint32_t at) {
    const auto quoted = cluster->ask(at, "INFO health");
    return status::decode_health(quoted.substr(1, quoted.size() - 2)).value_or(status::Health());
  }
  void expect_no_outage_for(Duration duration) {
    for (const auto end = cluster->now().mono + duration; cluster->now().mono < end;) {
      for (const auto at : nodes) {
        const auto text = cluster->ask(at, "INFO health");
        ASSERT_THAT(text, AllOf(HasSubstr("\navailable:1"), Not(HasSubstr("move-stuck"))));
      }
      cluster->run_for(20ms);
    }
  }
};

TEST_F(ClusterHealthTest, MovesAndHandoversAreNoOutage) {
  cluster->run_for(3s);
  EXPECT_EQ(health(6).failures_tolerated, 2U);
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER main replicas=3"), "OK");
  expect_no_outage_for(15s);
  const auto successor = holders(1)[holders(1).front() == leader(1) ? 1 : 0];
  cluster->send(successor, cluster->connect(successor), {"KV.LEAD"});
  expect_no_outage_for(3s);
  EXPECT_THAT(cluster->ask(outsider(1), "INFO events"), HasSubstr("become the leader"));
  for (const auto at : nodes) {
    EXPECT_EQ(health(at).state, "healthy");
    EXPECT_EQ(health(at).failures_tolerated, 1U);
  }
}

TEST_F(ClusterHealthTest, NoLeaderNamesTheSameNodes) {
  place();
  auto replicas = holders(1);
  std::swap(replicas[1], *std::ranges::find(replicas, leader(1)));  // the leader will freeze
  const auto other = outsider(1);
  cluster->node(replicas[0]).disk_held = true;
  plain(replicas[2]).ask("SET b v");
  cluster->run_for(7s);
  EXPECT_TRUE(health(other).available);
  EXPECT_EQ(health(other).failures_tolerated, 0U);
  cluster->node(replicas[1]).stalled = true;
  cluster->run_for(7s);
  for (const auto at : {replicas[2], other}) {
    EXPECT_THAT(
        cluster->ask(at, "INFO health"),
        AllOf(HasSubstr("\navailable:0"), HasSubstr("kind=node-unresponsive,severity=critical"),
              HasSubstr("kind=disk-stalled,severity=critical")));
  }
  EXPECT_THAT(plain(replicas[2]).ask("GET b"),
              HasSubstr(fmt::format("node {} is down or unreachable; stalled disk: node {}",
                                    replicas[1], replicas[0])));
}

TEST_F(ClusterHealthTest, EventsTellWhetherTheUserMayReadTheSlowLog) {
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER viewer on >pw +info"), "OK");
  auto viewer = plain(1);
  EXPECT_THAT(viewer.ask("INFO events"), HasSubstr("slowlog_access:1"));
  ASSERT_EQ(viewer.ask("AUTH viewer pw"), "OK");
  EXPECT_THAT(viewer.ask("INFO events"), HasSubstr("slowlog_access:0"));
}

}  // namespace
}  // namespace kvorum::node::health_test
