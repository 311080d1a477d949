#include "node/replication/leaderless/core_requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

namespace kvorum::node::core_requests_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

// A node that is shutting down refuses writes itself, so the core needs no partitions.
class StoppingCoreRequests : public testing::Test {
 protected:
  using Done = std::vector<std::pair<ConnId, std::uint64_t>>;

  StoppingCoreRequests() { requests_.refuse_writes(); }

  std::uint64_t begin(ConnId conn, const Command& command) {
    return requests_.begin(conn, Keyspace(), command, Counts(), std::nullopt, Now());
  }

  Done collect() {
    std::vector<dynamo::Result> results;
    Done done;
    requests_.collect(results, done);
    return done;
  }

  std::vector<ErrorCode> codes_of(std::uint64_t id) const {
    std::vector<ErrorCode> codes;
    for (const auto& result : requests_.request(id).results) {
      codes.push_back(result.code);
    }
    return codes;
  }

  void fail_all() { requests_.fail_all("fenced"); }

 private:
  std::unique_ptr<dynamo::Core> core_ =
      std::make_unique<dynamo::Core>(dynamo::Options(), dynamo::Bounds(), Now());
  CoreRequests requests_{core_};
};

TEST_F(StoppingCoreRequests, FailAllReplacesUncollectedRefusalsWithOneResultForEachKey) {
  const auto one = begin(ConnId(1), {.op = Op::kSet, .args = {"a", "1"}});
  const auto two = begin(ConnId(2), {.op = Op::kMSet, .args = {"a", "1", "b", "2"}});
  fail_all();
  EXPECT_THAT(collect(), ElementsAre(Pair(ConnId(1), one), Pair(ConnId(2), two)));
  EXPECT_THAT(codes_of(one), ElementsAre(ErrorCode::kUnknown));
  EXPECT_THAT(codes_of(two), ElementsAre(ErrorCode::kUnknown, ErrorCode::kUnknown));
  EXPECT_THAT(collect(), IsEmpty());
}

TEST_F(StoppingCoreRequests, FailingTwiceCompletesARequestOnce) {
  const auto id = begin(ConnId(1), {.op = Op::kDel, .args = {"a", "b"}});
  fail_all();
  fail_all();
  EXPECT_THAT(collect(), ElementsAre(Pair(ConnId(1), id)));
  EXPECT_THAT(codes_of(id), ElementsAre(ErrorCode::kUnknown, ErrorCode::kUnknown));
}

TEST_F(StoppingCoreRequests, FailAllKeepsTheResultOfACompletedRequest) {
  const auto id = begin(ConnId(1), {.op = Op::kSet, .args = {"a", "1"}});
  EXPECT_THAT(collect(), ElementsAre(Pair(ConnId(1), id)));
  fail_all();
  EXPECT_THAT(collect(), IsEmpty());
  EXPECT_THAT(codes_of(id), ElementsAre(ErrorCode::kNoQuorum));
}

}  // namespace
}  // namespace kvorum::node::core_requests_test
