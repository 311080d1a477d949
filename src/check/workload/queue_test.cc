#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "base/prng.h"
#include "check/judge.h"
#include "check/test_history.h"

namespace kvorum::check::queue_test {

using testing::ElementsAre;
using testing::HasSubstr;

// "ok", "unknown", or the kind of violation.
std::string result(const std::string& text) {
  const auto verdict = judge_recording(small_history(text), {ModelKind::kQueue, 0}, {});
  return verdict.answer == Answer::kViolation
             ? verdict.sentence.substr(0, verdict.sentence.find(':'))
             : to_string(verdict.answer);
}

std::string after_a_and_b(const std::string& text) {
  return result("0 enqueue q a 0-1; 0 enqueue q b 2-3;" + text);
}

TEST(QueueModel, NamesEachViolation) {
  EXPECT_EQ(after_a_and_b("1 dequeue q a 4-5; 1 dequeue q b 6-7; 1 dequeue q - 8-9"), "ok");
  EXPECT_EQ(after_a_and_b("1 dequeue q b 4-5"), "lost job");
  EXPECT_EQ(after_a_and_b("1 dequeue q a 4-5; 1 dequeue q - 6-7"), "lost job");
  EXPECT_EQ(after_a_and_b("1 dequeue q b 4-5; 1 dequeue q a 6-7"), "jobs out of order");
  EXPECT_EQ(after_a_and_b("1 dequeue q - 4-5; 1 dequeue q a 6-7"), "missed job");
  EXPECT_EQ(after_a_and_b("1 dequeue q a 4-5; 2 dequeue q a 4-5"), "job delivered twice");
  EXPECT_EQ(after_a_and_b("1 dequeue other a 4-5"), "invented job");
  EXPECT_EQ(result("0 enqueue q a 0-1 err; 1 dequeue q a 4-5"), "invented job");
  EXPECT_EQ(result("0 enqueue q a 6-?; 1 dequeue q a 4-5"), "invented job");
}

TEST(QueueModel, ConcurrentOperationsHaveEitherOrder) {
  EXPECT_EQ(after_a_and_b("1 dequeue q b 4-5; 2 dequeue q a 5-7"), "ok");
  EXPECT_EQ(result("0 enqueue q a 0-2; 1 enqueue q b 2-3; 2 dequeue q b 4-5"), "ok");
}

TEST(QueueModel, AnUnknownEnqueueMayHappenLateOrNever) {
  EXPECT_EQ(result("0 enqueue q a 0-?; 1 dequeue q - 2-3"), "ok");
  EXPECT_EQ(result("0 enqueue q a 0-?; 1 dequeue q - 2-3; 1 dequeue q a 4-5"), "ok");
}

TEST(QueueModel, AnUnknownDequeueExplainsOneJobFromItsStartOn) {
  EXPECT_EQ(after_a_and_b("2 dequeue q - 4-?; 1 dequeue q b 4-5"), "ok");
  EXPECT_EQ(after_a_and_b("2 dequeue q - 4-?; 1 dequeue q b 4-5; 1 dequeue q a 6-7"), "ok");
  EXPECT_EQ(after_a_and_b("2 dequeue q - 4-?; 1 dequeue q - 4-5"), "lost job");
  EXPECT_EQ(after_a_and_b("2 dequeue q - 6-?; 1 dequeue q b 4-5"), "lost job");
  EXPECT_EQ(after_a_and_b("2 dequeue q - 4-4 err; 1 dequeue q b 4-5"), "lost job");
}

TEST(QueueModel, TheCoreHasOnlyTheContradiction) {
  const auto history =
      small_history("0 enqueue q a 0-1; 0 enqueue q b 2-3; 1 dequeue q a 4-5; 1 dequeue q - 6-7");
  EXPECT_THAT(judge_queue(history).core, ElementsAre(1, 3));
}

TEST(QueueModel, RefusesWhatItCannotCheck) {
  EXPECT_EQ(after_a_and_b("0 enqueue q a 4-?; 1 dequeue q a 4-5"), "unknown");
  EXPECT_EQ(after_a_and_b("0 get q a 4-5"), "unknown");
  EXPECT_EQ(result("0 enqueue q a 0-1"), "unknown");
  EXPECT_EQ(result("0 enqueue q a 0-1 err; 0 enqueue q a 2-3; 1 dequeue q a 4-5"), "ok");
  const auto history = small_history("0 enqueue q a 0-1; 1 dequeue q a 2-3");
  EXPECT_THAT(judge_recording(history, {}, {}).detail, HasSubstr("--model queue"));
  EXPECT_EQ(judge_all(history, {}).strongest, (Model{ModelKind::kQueue, 0}));
}

TEST(QueueModel, AcceptsRandomRunsOfACorrectQueue) {
  Prng random(1);
  for (int run = 0; run < 300; ++run) {
    History history;
    std::deque<std::string> queue;
    std::vector<std::string> undelivered;
    for (std::int64_t now = 10; now < 70; ++now) {
      HistoryRecord record;
      record.op = random.chance(1, 2) ? HistoryOp::kEnqueue : HistoryOp::kDequeue;
      record.ended = random.chance(1, 6) ? Ended::kUnknown : Ended::kOk;
      record.start_ns = now - static_cast<std::int64_t>(random.below(4));
      record.end_ns = now + static_cast<std::int64_t>(random.below(4));
      if (record.op == HistoryOp::kEnqueue) {
        record.value = queue.emplace_back(std::to_string(now));
      } else if (!queue.empty()) {
        (record.ended == Ended::kOk ? record.value.emplace() : undelivered.emplace_back()) =
            queue.front();
        queue.pop_front();
      }
      if (!undelivered.empty() && random.chance(1, 8)) {
        queue.push_front(undelivered.front());
        undelivered.erase(undelivered.begin());
      }
      history.add(record);
    }
    const auto verdict = judge_queue(history);
    ASSERT_EQ(verdict.answer, Answer::kOk) << verdict.sentence;
  }
}

}  // namespace kvorum::check::queue_test
