// Requests that are short one by one must not add up to a long event-loop iteration.
#include <gmock/gmock.h>

#include <algorithm>
#include <utility>

#include "base/fiber.h"
#include "base/work.h"
#include "node/tests/test_client.h"

namespace kvorum::node::shared_slice_test {
namespace {

TEST(SharedSlice, PipelinedReadsAreSpreadOverIterations) {
  TestCluster cluster(1);
  cluster.wait_leader();
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("PFADD {s}a x"), client.ask("PFADD {s}b y"));
  std::string line = "PFCOUNT";
  for (int i = 0; i < 20; ++i) {  // a third of a slice in all
    line += " {s}a {s}b";
  }
  const auto expected = client.ask(line);
  ASSERT_THAT(expected, testing::EndsWith("2"));

  constexpr std::size_t kReads = 30;
  auto answered = client.count();
  const auto total = answered + kReads;
  for (std::size_t i = 0; i < kReads; ++i) {
    client.send(line);
  }
  std::size_t most = 0;
  ASSERT_TRUE(cluster.run_until([&] {
    most = std::max(most, client.count() - std::exchange(answered, client.count()));
    return answered == total;
  }));
  EXPECT_LE(most, 8U);
  EXPECT_EQ(client.last(), expected);
}

TEST(SharedSlice, AReportCountsAsAWholeSlice) {
  TestCluster cluster(1);
  cluster.wait_leader();
  TestClient client(cluster, 1, "main");
  for (const auto* line : {"INFO server", "KV.STATUS"}) {
    const auto credit_ns = work::credit_ns;
    client.send(line);
    EXPECT_GE(credit_ns - work::credit_ns, Fiber::kSliceNs) << line;
  }
}

}  // namespace
}  // namespace kvorum::node::shared_slice_test
