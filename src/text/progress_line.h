// Shows on a terminal that a long computation is running.
#pragma once

#include <memory>
#include <string>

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
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace kvorum
