// What the import shows on standard error, and the signals that it receives.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <unordered_set>

#include "base/bytes.h"
#include "base/error.h"
#include "text/counts.h"
#include "text/status_line.h"

namespace kvorum::app::importer {

// `database 3, key "a b"`
std::string key_text(std::uint64_t database, ByteView key);
// "1 key", "1,000 keys"
inline std::string counted(std::uint64_t count, ByteView noun) {
  return kvorum::counted(count, noun, Digits::kWithCommas);
}

class Console {
 public:
  Console();  // catches SIGINT, SIGTERM and SIGHUP
  Console(const Console&) = delete;

  // Redraws a progress bar on a terminal. A total of 0 is unknown.
  void progress(ByteView phase, std::uint64_t done_bytes, std::uint64_t total_bytes);
  // Redraws a status line on a terminal. Elsewhere it prints one now and then.
  void status(const std::string& text);
  void print(const std::string& line) { line_.print(line); }
  void clear() { line_.clear(); }

  // Lists something that is missing from the target, unless it has listed it before.
  void omit(const std::string& what, const std::string& reason);
  std::uint64_t omissions() const { return omissions_.size(); }
  // Before a step that lists all of them again.
  void forget_omissions() { omissions_.clear(); }

  // An error once a signal has come, other than the one for the cutover. For any thread.
  Result<void> check_interrupted() const;
  // From now on, the first SIGINT or SIGTERM requests the cutover.
  void expect_cutover() { expected_signals_ = 1; }
  bool is_cutover_requested() const;

 private:
  using Clock = std::chrono::steady_clock;

  StatusLine line_;
  Clock::time_point logged_at_;
  std::unordered_set<std::uint64_t> omissions_;  // the checksums of their lines
  std::atomic<int> expected_signals_ = 0;
};

}  // namespace kvorum::app::importer
