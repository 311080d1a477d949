#include "app/server/queued_log.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <spdlog/logger.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <string>

#include "app/crash_report.h"
#include "base/check.h"

namespace kvorum::app::queued_log_test {

constexpr int kLines = 20'000;  // of 100 bytes, which is more than a pipe and both buffers hold

void flood(spdlog::logger& log) {
  log.set_pattern("%v");
  for (int i = 0; i < kLines; ++i) {
    log.info("{:099}", i);
  }
}

// Empty if no line arrives.
std::string read_line(int descriptor, int timeout_ms) {
  std::string line;
  pollfd readable{descriptor, POLLIN, 0};
  for (char next = 0; ::poll(&readable, 1, timeout_ms) == 1 && ::read(descriptor, &next, 1) == 1 &&
                      next != '\n';) {
    line += next;
  }
  return line;
}

TEST(QueuedLog, WritesALineAtOnceIfTheOutputHasRoom) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  spdlog::logger log("test", QueuedLog::start(ends[1]));
  log.set_pattern("%v");
  log.info("first");
  EXPECT_EQ(read_line(ends[0], 0), "first");
}

TEST(QueuedLog, CountsTheLinesThatAStalledReaderMissesAndKeepsErrors) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  spdlog::logger log("test", QueuedLog::start(ends[1]));
  flood(log);
  const std::string error(200, 'e');
  log.critical(error);
  int seen = 0;
  int dropped = 0;
  bool has_error = false;
  for (int last = -1; seen + dropped < kLines || !has_error;) {
    const auto line = read_line(ends[0], 30'000);
    ASSERT_NE(line, "");
    if (line == error) {
      has_error = true;
    } else if (line.starts_with("log lines dropped")) {
      dropped += std::stoi(line.substr(line.rfind(' ')));
    } else {
      ASSERT_GT(std::stoi(line), last);
      last = std::stoi(line);
      ++seen;
    }
  }
  EXPECT_GT(dropped, 0);
  EXPECT_EQ(seen + dropped, kLines);
}

void crash_after_queued_lines(bool stalls) {
  report_crashes();
  if (std::array<int, 2> ends{}; stalls && ::pipe(ends.data()) == 0) {
    ::dup2(ends[1], STDERR_FILENO);
  }
  spdlog::logger log(QueuedLog::kActivityLogger, QueuedLog::of_process());
  if (stalls) {
    flood(log);
  }
  log.info("the last line");
  CHECK(log.name().empty());
}

TEST(QueuedLogDeathTest, ACrashWritesTheQueuedLinesAndThenItsCause) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(crash_after_queued_lines(false), testing::KilledBySignal(SIGABRT),
              "the last line.*broken invariant.*crashed with SIGABRT");
}

TEST(QueuedLogDeathTest, AStalledReaderDoesNotPreventACrash) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(crash_after_queued_lines(true), testing::KilledBySignal(SIGABRT), "");
}

}  // namespace kvorum::app::queued_log_test
