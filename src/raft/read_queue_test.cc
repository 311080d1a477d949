#include "raft/read_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvorum::raft::read_queue_test {

using testing::ElementsAre;
using testing::IsEmpty;

struct OverdueReads : testing::Test {
  std::uint64_t ask_in_vain(std::uint64_t tag) {
    reads.add({NodeId(1), tag});
    const auto batch = reads.open_batch(false, Instant(1s)).value_or(0);
    reads.expire(Instant(1s));
    Output out;
    reads.drain(out);
    EXPECT_THAT(out.failed_reads, ElementsAre(tag));
    return batch;
  }
  std::vector<ReadReady> answer(std::uint64_t batch) {
    Message reply;
    reply.tag = batch;
    reads.on_reply(reply);
    Output out;
    reads.drain(out);
    return out.reads;
  }

  ReadQueue reads{Options{.self = NodeId(1)}, Now{}};
};

TEST_F(OverdueReads, ALateAnswerServesOnlyItsOwnBatch) {
  const auto first = ask_in_vain(7);
  ask_in_vain(8);
  EXPECT_THAT(answer(first), ElementsAre(testing::Field(&ReadReady::tag, 7U)));
  EXPECT_THAT(answer(first), IsEmpty());
}

TEST_F(OverdueReads, AreForgottenWithTheirLeader) {
  const auto batch = ask_in_vain(7);
  reads.on_leader_changed();
  EXPECT_THAT(answer(batch), IsEmpty());
}

TEST_F(OverdueReads, AreLimited) {
  const auto oldest = ask_in_vain(0);
  for (std::uint64_t tag = 1; tag <= ReadQueue::kMaxOverdueBatches; ++tag) {
    ask_in_vain(tag);
  }
  EXPECT_THAT(answer(oldest), IsEmpty());
  EXPECT_EQ(answer(oldest + 1).size(), 1U);
}

}  // namespace kvorum::raft::read_queue_test
