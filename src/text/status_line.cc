#include "text/status_line.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>

#include "base/shown_text.h"

namespace kvorum {
namespace {

constexpr std::size_t kBarColumns = 20;  // leaves room for a sentence in 80 columns
constexpr std::int64_t kMinRedrawMs = 100;
constexpr const char* kEraseLine = "\r\x1b[K";

std::int64_t monotonic_ms() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

// A line that wraps could not be erased.
std::string fit_to_terminal(std::string line, std::FILE* terminal) {
  winsize size{};
  if (::ioctl(::fileno(terminal), TIOCGWINSZ, &size) == 0 && size.ws_col > 0 &&
      line.size() >= size.ws_col) {
    auto cut = line.size() - size.ws_col + 1;
    while ((line[cut] & 0xc0) == 0x80) {  // within a UTF-8 sequence
      ++cut;
    }
    line.erase(0, cut);
  }
  return line;
}

// Unlike fmt::print, this does not throw when the terminal is gone.
void write_now(const std::string& text, std::FILE* out) {
  std::fputs(text.c_str(), out);
  std::fflush(out);
}

}  // namespace

std::string progress_bar(std::uint64_t done, std::uint64_t total) {
  total = std::max({total, done, std::uint64_t{1}});
  return fmt::format("[{:<{}}] {:3}%", std::string(kBarColumns * done / total, '#'), kBarColumns,
                     100 * done / total);
}

StatusLine::StatusLine(std::FILE* out)
    : out_(out), is_terminal_(::isatty(::fileno(out)) == 1), drawn_at_ms_(monotonic_ms()) {}

bool StatusLine::is_due() const {
  return is_terminal_ && monotonic_ms() - drawn_at_ms_ >= kMinRedrawMs;
}

void StatusLine::draw(std::string_view text) {
  if (is_terminal_) {
    write_now(kEraseLine + fit_to_terminal(printable(text), out_), out_);
    is_drawn_ = true;
    drawn_at_ms_ = monotonic_ms();
  }
}

void StatusLine::clear() {
  if (is_drawn_) {
    write_now(kEraseLine, out_);
    is_drawn_ = false;
  }
}

void StatusLine::print(std::string_view line) {
  clear();
  write_now(printable(line) + '\n', out_);
}

}  // namespace kvorum
