#include "node/replication/leaderless/core_requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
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

// The core has the only replica of one partition.
class GroupedSets : public testing::Test {
 protected:
  static constexpr PartitionId kPartition{1};
  static constexpr NodeId kSelf{1};
  struct Member {
    std::uint64_t id = 0;
    std::optional<WrittenVersion> version;
  };

  GroupedSets() {
    dynamo::Options options;
    options.self = {kSelf, Incarnation(1)};
    core_ = std::make_unique<dynamo::Core>(options, dynamo::Bounds(), now_);
    dynamo::PartitionConfig config;
    config.id = kPartition;
    config.generation = Generation(1);
    config.replicas = {kSelf};
    core_->configure(config, now_);
    drain();
    finish_disk();  // with the bounds of counters and timestamps
  }

  Member set(std::uint64_t conn, const Counts& counts = {}) {
    Member member;
    member.id = requests_.begin_set(ConnId(conn), kPartition, {.op = Op::kSet, .args = {"k", "v"}},
                                    counts, now_, member.version);
    return member;
  }
  // These return how many results the core has reported.
  std::size_t drain() {
    dynamo::Output out;
    core_->drain(out, now_);
    ticket_ = std::max(ticket_, out.ticket);
    std::vector<std::pair<ConnId, std::uint64_t>> done;
    requests_.collect(out.results, done);
    return out.results.size();
  }
  std::size_t finish_disk() {
    core_->persisted(ticket_, now_);
    return drain();
  }
  std::size_t pass(Duration time) {
    now_ = {now_.mono + time, now_.wall + time / 1ms};
    core_->tick(now_);
    return drain();
  }
  dynamo::Result reply(const Member& member) {
    auto result = requests_.request_of_member(member.id, member.version.value()).results.front();
    requests_.on_replied(member.id);
    return result;
  }

  Now now_{Instant(1s), WallMs(1'000'000)};
  std::uint64_t ticket_ = 0;
  std::unique_ptr<dynamo::Core> core_;
  CoreRequests requests_{core_};
};

TEST_F(GroupedSets, APipelineHasOneResultAfterTheLogAndEachWriteItsOwnVersion) {
  std::vector<Member> pipeline(16);
  std::ranges::generate(pipeline, [this] { return set(1); });
  const auto other = set(2);
  EXPECT_EQ(drain(), 0U);
  EXPECT_FALSE(requests_.done(pipeline.front().id));
  EXPECT_EQ(finish_disk(), 2U);
  auto counter = pipeline.front().version.value().dot.counter;
  for (const auto& member : pipeline) {
    ASSERT_TRUE(requests_.done(member.id));
    const auto result = reply(member);
    EXPECT_EQ(result.ended, dynamo::Ended::kDone);
    EXPECT_EQ(result.dot.counter, counter);
    EXPECT_EQ(result.row.context.of(result.dot.replica), counter++);
  }
  EXPECT_FALSE(requests_.done(pipeline.front().id));
  EXPECT_EQ(reply(other).dot.counter, counter);
}

TEST_F(GroupedSets, AGroupHasOneBatchAndNeverBothACauseAndItsEffect) {
  const auto first = set(1);
  drain();
  const auto cause = set(1);
  const auto effect = set(1, {.is_effect = true});
  EXPECT_NE(cause.id, first.id);
  EXPECT_NE(effect.id, cause.id);
  EXPECT_EQ(set(1, {.is_effect = true}).id, effect.id);
}

TEST_F(GroupedSets, AWriteThatIsNotLightLeavesTheGroupAsItIs) {
  const auto member = set(1);
  const auto refused = set(1, {.w = 2});
  EXPECT_FALSE(refused.version.has_value());
  EXPECT_EQ(drain(), 1U);
  EXPECT_EQ(requests_.request(refused.id).results.front().ended, dynamo::Ended::kRefused);
  EXPECT_EQ(finish_disk(), 1U);
  EXPECT_EQ(reply(member).ended, dynamo::Ended::kDone);
}

TEST_F(GroupedSets, AFrozenDiskLeavesTheOutcomeOfEveryMemberUnknown) {
  const std::array members = {set(1), set(1)};
  drain();
  EXPECT_EQ(pass(dynamo::Options().request_timeout / 2), 0U);
  EXPECT_EQ(pass(dynamo::Options().request_timeout / 2), 1U);
  for (const auto& member : members) {
    EXPECT_EQ(reply(member).code, ErrorCode::kUnknown);
  }
}

TEST_F(GroupedSets, NoWriteJoinsAGroupThatHasFailed) {
  const auto failed = set(1);
  requests_.fail_all("fenced");
  EXPECT_NE(set(1).id, failed.id);
}

}  // namespace
}  // namespace kvorum::node::core_requests_test
