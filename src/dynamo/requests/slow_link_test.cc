// Reads of large values at a node without a replica, whose link needs several timeouts for them.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "dynamo/merge/test_merging.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo::test::slow_link_test {
namespace {

constexpr std::size_t kValueBytes = 200'000;
constexpr std::size_t kReads = 60;
constexpr unsigned kReader = 4;

class SlowLink : public testing::TestWithParam<Conflict> {
 protected:
  static ClusterSetup setup() {
    auto setup = merging(4);
    setup.conflict = GetParam();
    return setup;
  }

  SlowLink() {
    cluster.run_for(2s);
    const std::string prefix = GetParam() == Conflict::kMerge ? "set " : "";
    for (std::size_t i = 0; i < kReads; ++i) {
      cluster.put_now(1, std::to_string(i), prefix + std::string(kValueBytes, 'v'), 3);
    }
    cluster.loses = [this](const Message& message) {
      const bool is_answer =
          message.type == MessageType::kReadDone || message.type == MessageType::kQueryDone;
      if (is_answer && message.to == NodeId(kReader)) {
        link.push_back(message);
        sent_bytes += bytes_of(message);
        return true;
      }
      return false;
    };
    for (std::size_t i = 0; i < kReads; ++i) {
      auto request = MergingCluster::read_of("all");
      request.key = std::to_string(i);
      tickets.push_back(cluster.read(kReader, request));
    }
    cluster.settle();
  }

  static std::size_t bytes_of(const Message& message) {
    return dynamo::size_of(message) + message.command.size();
  }

  // At 1 MB/s, shared by all replicas.
  void deliver_next() {
    cluster.run_for(static_cast<int>(bytes_of(link.front()) / 1000) * 1ms);
    cluster.deliver(link.front());
    link.pop_front();
    cluster.settle();
  }

  std::size_t count(Ended ended) {
    std::size_t found = 0;
    for (const auto ticket : tickets) {
      const Result* result = cluster.result(kReader, ticket);
      found += result != nullptr && result->ended == ended ? 1 : 0;
    }
    return found;
  }

  Cluster cluster{setup()};
  std::deque<Message> link;
  std::size_t sent_bytes = 0;
  std::vector<std::uint64_t> tickets;
};

TEST_P(SlowLink, ReadsWaitWhileTheAnswersAheadOfThemArrive) {
  while (!link.empty()) {
    deliver_next();
  }
  EXPECT_EQ(count(Ended::kDone), kReads);
  EXPECT_LT(sent_bytes, 4 * kReads * kValueBytes);
}

TEST_P(SlowLink, ReadsTimeOutOnceNothingArrives) {
  for (int i = 0; i < 15; ++i) {
    deliver_next();
  }
  const auto done = count(Ended::kDone);
  EXPECT_EQ(count(Ended::kTimeout), 0U);
  cluster.run_for(setup().options.request_timeout + 1ms);
  EXPECT_EQ(count(Ended::kTimeout), kReads - done);
}

INSTANTIATE_TEST_SUITE_P(, SlowLink, testing::Values(Conflict::kLww, Conflict::kMerge));

}  // namespace
}  // namespace kvorum::dynamo::test::slow_link_test
