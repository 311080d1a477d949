// What leaves a node while its log lacks the causes of a write (held_effects.h).
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "dynamo/limits.h"
#include "dynamo/test_cluster.h"

namespace kvorum::dynamo::test::held_effects_test {
namespace {

// Node 1 has stamped a cause and its effect, and its disk has written neither.
class UnloggedCause : public testing::Test {
 protected:
  UnloggedCause() {
    cluster_.run_for(2s);
    cluster_.store_bounds(1);
    cluster_.node(1).disk_paused = true;
    cause_ = cluster_.put(1, "cause", "c");
    cluster_.core(1).hold_effect(kPartition, "effect");
    effect_ = cluster_.put(1, "effect", "e");
  }

  void continue_disk() {
    cluster_.node(1).disk_paused = false;
    cluster_.settle();
  }
  bool has_ended(unsigned id, std::uint64_t ticket, Ended how) {
    const auto* result = cluster_.result(id, ticket);
    return result != nullptr && result->ended == how;
  }

  Cluster cluster_{{.causal = true}};
  std::uint64_t cause_ = 0;
  std::uint64_t effect_ = 0;
};

TEST_F(UnloggedCause, MessagesLeaveInTheirOrderOnceTheLogHasIt) {
  cluster_.run_for(kCauseWait / 4);
  cluster_.put(1, "other", "o");
  cluster_.run_for(kCauseWait / 4);
  EXPECT_EQ(cluster_.at(2, "effect"), "nothing");
  EXPECT_EQ(cluster_.at(2, "other"), "nothing");
  continue_disk();
  EXPECT_TRUE(has_ended(1, effect_, Ended::kDone));
  EXPECT_EQ(cluster_.at(2, "effect"), "e");
  EXPECT_GE(cluster_.core(2).cover_of(kPartition, cluster_.replica(1)),
            cluster_.core(1).last_counter(kPartition));
}

TEST_F(UnloggedCause, NeitherAReadNorARepairTakesTheEffectToAnotherNode) {
  cluster_.get(2, "effect", 3);
  cluster_.get(1, "effect", 3);
  cluster_.run_for(12s);  // with a round of anti-entropy
  EXPECT_TRUE(has_ended(1, effect_, Ended::kUnknown));
  EXPECT_EQ(cluster_.at(2, "effect"), "nothing");
  EXPECT_EQ(cluster_.at(3, "effect"), "nothing");
  continue_disk();
  EXPECT_TRUE(cluster_.core(1).may_hold_effects());
  EXPECT_EQ(cluster_.at(2, "effect"), "e");
}

TEST_F(UnloggedCause, OtherKeysAreServedWhileTheDiskIsFrozen) {
  const auto read = cluster_.get(2, "absent", 3);
  cluster_.run_for(kCauseWait + 10ms);
  EXPECT_TRUE(has_ended(2, read, Ended::kDone));
  EXPECT_FALSE(cluster_.core(1).may_hold_effects());
  cluster_.run_for(Options().request_timeout / 2);
  EXPECT_TRUE(has_ended(1, cause_, Ended::kDone));
  EXPECT_EQ(cluster_.at(2, "cause"), "c");
  EXPECT_EQ(cluster_.at(2, "effect"), "nothing");
}

TEST_F(UnloggedCause, HeldMessagesTakeLimitedMemory) {
  constexpr std::size_t kValueBytes = kBatchBytes / 2;
  cluster_.run_for(kCauseWait + 10ms);
  for (std::size_t written = 0; written < kHeldEffectBytes; written += kValueBytes) {
    cluster_.put(1, "effect", std::string(kValueBytes, 'v'));  // for two replicas
  }
  std::size_t released = 0;
  cluster_.on_send = [&released](const Message& message) {
    released += message.rows.bytes().size();
  };
  cluster_.finish_writes(1);
  cluster_.on_send = nullptr;
  EXPECT_GE(released, kHeldEffectBytes - kBatchBytes);
  EXPECT_LE(released, kHeldEffectBytes + kBatchBytes);
}

}  // namespace
}  // namespace kvorum::dynamo::test::held_effects_test
