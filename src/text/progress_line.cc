#include "text/progress_line.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

#include "base/shown_text.h"

namespace kvorum {
namespace {

constexpr std::chrono::milliseconds kRedrawInterval{500};

// A line that wraps could not be erased.
std::string fit_to_terminal(std::string line) {
  winsize size{};
  if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 &&
      line.size() >= size.ws_col) {
    auto cut = line.size() - size.ws_col + 1;
    while ((line[cut] & 0xc0) == 0x80) {  // within a UTF-8 sequence
      ++cut;
    }
    line.erase(0, cut);
  }
  return line;
}

}  // namespace

ProgressLine::ProgressLine(std::string text) : text_(std::move(text)) {
  if (::isatty(STDERR_FILENO) == 1) {
    std::fflush(stdout);
    thread_ = std::thread([this] { redraw_until_done(); });
  }
}

ProgressLine::~ProgressLine() {
  if (thread_.joinable()) {
    {
      const std::lock_guard lock(mutex_);
      done_ = true;
    }
    done_changed_.notify_one();
    thread_.join();
  }
}

void ProgressLine::set_text(std::string text) {
  const std::lock_guard lock(mutex_);
  text_ = std::move(text);
}

void ProgressLine::print(const std::string& line) {
  const std::lock_guard lock(mutex_);
  std::fprintf(stderr, "%s%s\n", thread_.joinable() ? "\r\x1b[K" : "", printable(line).c_str());
}

void ProgressLine::redraw_until_done() {
  const auto start = std::chrono::steady_clock::now();
  bool drawn = false;
  std::unique_lock lock(mutex_);
  while (!done_changed_.wait_for(lock, kRedrawInterval, [this] { return done_; })) {
    const auto elapsed =
        std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
    const auto line = fmt::format("{}: {} s", printable(text_), elapsed.count());
    std::fprintf(stderr, "\r\x1b[K%s", fit_to_terminal(line).c_str());
    drawn = true;
  }
  if (drawn) {
    std::fputs("\r\x1b[K", stderr);
  }
}

}  // namespace kvorum
