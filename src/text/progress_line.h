// Shows on a terminal that a long computation is running.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

namespace kvorum {

// While it exists, a thread redraws "TEXT: 3 s" on standard error if that is a terminal. A short
// computation shows nothing. The destructor erases the line, and only print() may print before.
class ProgressLine {
 public:
  explicit ProgressLine(std::string text);
  ~ProgressLine();
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

  void set_text(std::string text);
  // Prints a line that stays, above the progress.
  void print(const std::string& line);

 private:
  void redraw_until_done();

  std::mutex mutex_;
  std::condition_variable done_changed_;
  std::string text_;
  bool done_ = false;
  std::thread thread_;
};

}  // namespace kvorum
