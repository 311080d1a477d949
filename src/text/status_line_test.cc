#include "text/status_line.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdlib>
#include <thread>

namespace kvorum {
namespace {

class StatusLineTest : public testing::Test {
 protected:
  void open_terminal(std::uint16_t columns) {
    reader_ = ::posix_openpt(O_RDWR | O_NOCTTY);
    ASSERT_TRUE(reader_ >= 0 && ::grantpt(reader_) == 0 && ::unlockpt(reader_) == 0);
    winsize size{};
    size.ws_col = columns;
    ASSERT_EQ(::ioctl(reader_, TIOCSWINSZ, &size), 0);
    out_ = ::fdopen(::open(::ptsname(reader_), O_WRONLY | O_NOCTTY), "w");
    ASSERT_NE(out_, nullptr);
  }

  void open_pipe() {
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe(ends.data()), 0);
    reader_ = ends[0];
    out_ = ::fdopen(ends[1], "w");
  }

  std::string close_and_read() {
    std::fclose(out_);
    std::string text;
    for (char c = 0; ::read(reader_, &c, 1) == 1;) {
      text += c;
    }
    ::close(reader_);
    return text;
  }

  std::FILE* out() const { return out_; }

 private:
  int reader_ = -1;
  std::FILE* out_ = nullptr;
};

TEST_F(StatusLineTest, IsErasedBeforeAPrintedLineAndAtTheEnd) {
  ASSERT_NO_FATAL_FAILURE(open_terminal(80));
  {
    StatusLine line(out());
    line.clear();
    line.draw("one");
    line.print("stays");
    line.draw("two\x1b");
  }
  EXPECT_EQ(close_and_read(), "\r\x1b[Kone\r\x1b[Kstays\r\n\r\x1b[Ktwo\\x1b\r\x1b[K");
}

TEST_F(StatusLineTest, NeverWrapsOrSplitsACharacter) {
  ASSERT_NO_FATAL_FAILURE(open_terminal(5));
  StatusLine(out()).draw("abcdé123");
  EXPECT_EQ(close_and_read(), "\r\x1b[K123\r\x1b[K");
}

TEST_F(StatusLineTest, IsDueOnlyAfterAnInterval) {
  using std::chrono::milliseconds;
  using std::chrono::steady_clock;
  ASSERT_NO_FATAL_FAILURE(open_terminal(80));
  const auto start = steady_clock::now();
  const StatusLine line(out());
  while (!line.is_due() && steady_clock::now() - start < milliseconds(10'000)) {
    std::this_thread::yield();
  }
  EXPECT_TRUE(line.is_due());
  EXPECT_GE(steady_clock::now() - start, milliseconds(99));
  EXPECT_EQ(close_and_read(), "");
}

TEST_F(StatusLineTest, APipeGetsOnlyPrintedLines) {
  ASSERT_NO_FATAL_FAILURE(open_pipe());
  {
    StatusLine line(out());
    line.draw("one");
    line.print("stays");
  }
  EXPECT_EQ(close_and_read(), "stays\n");
}

TEST(ProgressBar, StaysBetweenEmptyAndFull) {
  EXPECT_EQ(progress_bar(0, 0), "[                    ]   0%");
  EXPECT_EQ(progress_bar(1, 5), "[####                ]  20%");
  EXPECT_EQ(progress_bar(7, 5), "[####################] 100%");
}

}  // namespace
}  // namespace kvorum
