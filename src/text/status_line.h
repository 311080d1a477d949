// A line on a terminal that is redrawn in place, such as a progress bar.
#pragma once

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

namespace kvorum {

// "[####                ]  20%". It is full if `done` exceeds `total`.
std::string progress_bar(std::uint64_t done, std::uint64_t total);

// It draws nothing unless `out` is a terminal, and ignores write errors. It starts no thread, so
// signals still interrupt the caller's system calls. Not thread-safe; see also ProgressLine.
class StatusLine {
 public:
  explicit StatusLine(std::FILE* out = stderr);
  ~StatusLine() { clear(); }
  StatusLine(const StatusLine&) = delete;
  StatusLine& operator=(const StatusLine&) = delete;

  bool is_terminal() const { return is_terminal_; }
  // For frequent callers: true on a terminal, 100 ms after the construction or the last draw().
  bool is_due() const;

  // Escapes control characters, and drops the start of a text that is wider than the terminal.
  void draw(std::string_view text);
  // Call it before any other output.
  void clear();
  // Replaces the status with a line that stays. It also prints if `out` is not a terminal.
  void print(std::string_view line);

 private:
  std::FILE* out_;
  bool is_terminal_;
  bool is_drawn_ = false;
  std::int64_t drawn_at_ms_;
};

}  // namespace kvorum
