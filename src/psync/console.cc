#include "psync/console.h"

#include <fmt/format.h>

#include <atomic>
#include <csignal>

#include "base/checksum.h"
#include "base/shown_text.h"
#include "base/time.h"
#include "text/units.h"

namespace kvorum::app::importer {
namespace {

constexpr auto kLogInterval = 5s;

std::atomic<int> stop_signals = 0;
std::atomic<bool> hung_up = false;

void on_stop_signal(int number) {
  if (number == SIGHUP) {
    hung_up = true;
  } else {
    ++stop_signals;
  }
}

}  // namespace

std::string key_text(std::uint64_t database, ByteView key) {
  return fmt::format("database {}, key {}", database, shown(key));
}

// Without SA_RESTART, so that a read from a pipe returns.
Console::Console() {
  std::signal(SIGXFSZ, SIG_IGN);  // the write fails instead
  std::signal(SIGPIPE, SIG_IGN);
  struct sigaction action{};
  action.sa_handler = on_stop_signal;
  ::sigaction(SIGINT, &action, nullptr);
  ::sigaction(SIGTERM, &action, nullptr);
  struct sigaction before{};
  if (::sigaction(SIGHUP, nullptr, &before) == 0 && before.sa_handler != SIG_IGN) {
    ::sigaction(SIGHUP, &action, nullptr);
  }
}

void Console::progress(ByteView phase, std::uint64_t done_bytes, std::uint64_t total_bytes) {
  if (line_.is_due()) {
    line_.draw(total_bytes == 0
                   ? fmt::format("{} {}", phase, size_text(done_bytes))
                   : fmt::format("{} {} of {}", phase, progress_bar(done_bytes, total_bytes),
                                 size_text(total_bytes)));
  }
}

void Console::status(const std::string& text) {
  if (line_.is_due()) {
    line_.draw(text);
  } else if (!line_.is_terminal() && Clock::now() - logged_at_ >= kLogInterval) {
    logged_at_ = Clock::now();
    print(text);
  }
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
