#include "app/import/console.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>

#include "app/units.h"
#include "base/checksum.h"
#include "base/shown_text.h"
#include "base/time.h"

namespace kvorum::app::importer {
namespace {

constexpr auto kRedrawInterval = 100ms;
constexpr auto kLogInterval = 5s;
constexpr std::size_t kBarColumns = 30;

std::atomic<int> stop_signals = 0;
std::atomic<bool> hung_up = false;

void on_stop_signal(int number) {
  if (number == SIGHUP) {
    hung_up = true;
  } else {
    ++stop_signals;
  }
}

// Unlike fmt::print, this does not throw when the terminal is gone.
void write_to_stderr(const std::string& text) { std::fputs(text.c_str(), stderr); }

}  // namespace

std::string key_text(std::uint64_t database, ByteView key) {
  return fmt::format("database {}, key {}", database, shown(key));
}

// Without SA_RESTART, so that a read from a pipe returns.
Console::Console() : is_terminal_(::isatty(STDERR_FILENO) == 1) {
  std::signal(SIGXFSZ, SIG_IGN);  // the write fails instead
  std::signal(SIGPIPE, SIG_IGN);
  struct sigaction action {};
  action.sa_handler = on_stop_signal;
  ::sigaction(SIGINT, &action, nullptr);
  ::sigaction(SIGTERM, &action, nullptr);
  struct sigaction before {};
  if (::sigaction(SIGHUP, nullptr, &before) == 0 && before.sa_handler != SIG_IGN) {
    ::sigaction(SIGHUP, &action, nullptr);
  }
}

bool Console::is_due(Clock::duration interval) {
  const auto now = Clock::now();
  if (now - drawn_at_ < interval) {
    return false;
  }
  drawn_at_ = now;
  return true;
}

void Console::draw(const std::string& text) {
  has_drawn_ = true;
  write_to_stderr("\r" + text + "\033[K");
}

void Console::clear() {
  if (has_drawn_) {
    draw("");
    has_drawn_ = false;
  }
}

void Console::progress(ByteView phase, std::uint64_t done_bytes, std::uint64_t total_bytes) {
  if (!is_terminal_ || !is_due(kRedrawInterval)) {
    return;
  }
  if (total_bytes == 0) {
    return draw(fmt::format("{} {}", phase, size_text(done_bytes)));
  }
  draw(fmt::format("{} [{:<{}}] {:3}% of {}", phase,
                   std::string(kBarColumns * done_bytes / total_bytes, '#'), kBarColumns,
                   100 * done_bytes / total_bytes, size_text(total_bytes)));
}

void Console::status(const std::string& text) {
  if (is_terminal_ ? is_due(kRedrawInterval) : is_due(kLogInterval)) {
    is_terminal_ ? draw(text) : print(text);
  }
}

void Console::print(const std::string& line) {
  clear();
  write_to_stderr(printable(line) + "\n");
}

void Console::omit(const std::string& what, const std::string& reason) {
  const auto line = fmt::format("not imported: {}: {}", what, reason);
  if (omissions_.insert(checksum(line)).second) {
    print(line);
  }
}

Result<void> Console::check_interrupted() const {
  return hung_up || stop_signals > expected_signals_ ? fail(ErrorCode::kIo, "interrupted")
                                                     : Result<void>();
}

bool Console::is_cutover_requested() const { return stop_signals > 0; }

}  // namespace kvorum::app::importer
