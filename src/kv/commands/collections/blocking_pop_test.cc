#include <gtest/gtest.h>

#include "kv/machine/test_log.h"

namespace kvorum::kv::blocking_pop_test {

Spec following(const std::string& line) {
  auto spec = spec_from(line);
  spec.flags |= kFollowsPop;
  return spec;
}

struct PopChainTest : testing::Test {
  void SetUp() override {
    log.apply(spec_from("rpush p a b"));
    log.apply(spec_from("rpush q c"));
  }
  Bytes next_run(const std::vector<Spec>& specs) {
    return run_of(kTestClient, std::exchange(log.seq, log.seq + specs.size()), specs);
  }

  Machine machine{kTestPartition, Options{}};
  TestLog log{machine};
};

TEST_F(PopChainTest, EndsAtThePopThatFindsNothing) {
  EXPECT_EQ(
      log.apply(next_run({spec_from("blpop p 0"), following("blpop q 0"), following("blpop q 0"),
                          following("blpop p 0"), following("blpop p 0"), spec_from("blpop p 0")})),
      R"(["p", "a"] ["q", "c"] nil nil nil ["p", "b"])");
}

TEST_F(PopChainTest, EndsAtAnotherCommand) {
  EXPECT_EQ(
      log.apply(next_run({spec_from("blpop p 0"), spec_from("lpop p"), following("blpop q 0")})),
      R"(["p", "a"] "b" nil)");
}

TEST_F(PopChainTest, EndsWithItsRun) {
  const auto first = next_run({spec_from("blpop p 0")});
  EXPECT_EQ(log.apply(first + next_run({following("blpop q 0")})), R"(["p", "a"] nil)");
}

}  // namespace kvorum::kv::blocking_pop_test
