#include <gmock/gmock.h>

#include "kv/base/kept_reply.h"
#include "node/base/outbox.h"
#include "node/replication/ordered/long_replies.h"

namespace kvorum::node::evaluation_parts_test {
namespace {

using testing::ElementsAre;

struct Withdrawal : testing::Test {
  Withdrawal() {
    const Command evaluated{.op = Op::kIncrByFloat, .flags = kVersion6, .args = {"k", "1"}};
    outbox.push(evaluated, ConnId(1));
    outbox.push({.op = Op::kDel, .args = {"k"}}, ConnId(2));
    outbox.push(evaluated, ConnId(3));
    outbox.seal(kNewestVersion);
  }
  std::vector<Op> resent() {
    outbox.withdraw();
    Reader reader(*outbox.runs().at(0).bytes);
    EXPECT_EQ(decode_run_head(reader).value().first_seq, 1U);
    std::vector<Op> ops;
    for (Command command; !reader.done() && decode(reader, command);) {
      ops.push_back(command.op);
    }
    return ops;
  }
  Outbox outbox{ClientId(7)};
};

TEST_F(Withdrawal, AnEvaluatedCommandReachesAtMostTwoLeaders) {
  outbox.on_leader_changed();
  EXPECT_THAT(resent(), ElementsAre(Op::kIncrByFloat, Op::kDel, Op::kIncrByFloat));
  outbox.on_leader_changed();
  EXPECT_THAT(resent(), ElementsAre(Op::kRefuse, Op::kDel, Op::kRefuse));
  EXPECT_FALSE(outbox.runs().at(0).needs_evaluation);
}

TEST_F(Withdrawal, ADeadlineWithdrawsOnlyItsOwnCommand) {
  outbox.abandon(ConnId(2));
  outbox.abandon(ConnId(3));
  EXPECT_THAT(resent(), ElementsAre(Op::kIncrByFloat, Op::kDel, Op::kRefuse));
}

TEST(LongReplies, AReplyServesOnlyTheEntryOfItsTerm) {
  Bytes recorded;
  kv::ReplyRecorder(recorded).bulk("long");
  SharedTotal total;
  LongReplies replies(total, 1000);
  for (const std::uint64_t seq : {1, 2}) {
    replies.on_message({{Index(5), Term(2), seq}, recorded});
  }
  EXPECT_FALSE(replies.take({Index(5), Term(3), 1}));
  EXPECT_EQ(replies.take({Index(5), Term(2), 1}), recorded);
  replies.on_applied(Index(5));
  EXPECT_FALSE(replies.take({Index(5), Term(2), 2}));
  EXPECT_EQ(total.bytes(), 0U);
}

TEST(LongReplies, AtTheLimitOnlyThePartitionThatHoldsMostDropsReplies) {
  SharedTotal total;
  LongReplies noisy(total, 1000);
  LongReplies quiet(total, 1000);
  for (const std::uint64_t seq : {1, 2}) {
    noisy.add({Index(5), Term(2), seq}, Bytes(1000, 'n'));
    quiet.add({Index(5), Term(2), seq}, Bytes(10, 'q'));
  }
  EXPECT_EQ(total.bytes(), 1020U);
}

}  // namespace
}  // namespace kvorum::node::evaluation_parts_test
