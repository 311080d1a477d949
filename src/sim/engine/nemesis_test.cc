#include "sim/engine/nemesis.h"

#include <gtest/gtest.h>

#include "sim/engine/cluster.h"

namespace kvorum::sim::nemesis_test {
namespace {

void run_for(Cluster& cluster, Duration duration) {
  const auto end = cluster.now() + duration;
  cluster.at(end, [] {});
  while (cluster.now() < end) {
    ASSERT_TRUE(cluster.step());
  }
}

TEST(NemesisTest, AnEarlierCrashDoesNotRestartANodeThatIsKilledAfterTheEnd) {
  Options options;
  options.nodes = 1;
  options.crash_ms = 10;
  options.fault_for_ms = 60'000;
  const Trace::Sink sink;
  Audience audience;
  Cluster cluster(options, sink, audience);
  Nemesis nemesis(cluster, [] { return false; });
  const NodeId node(1);

  cluster.start(node);
  nemesis.begin();
  run_for(cluster, 200ms);
  ASSERT_FALSE(cluster.running(node));
  nemesis.end();
  ASSERT_TRUE(cluster.running(node));

  cluster.kill(node);
  run_for(cluster, 1'000s);
  EXPECT_FALSE(cluster.running(node));

  nemesis.exited(node, false);
  run_for(cluster, 1s);
  EXPECT_TRUE(cluster.running(node));
}

}  // namespace
}  // namespace kvorum::sim::nemesis_test
