// The command line of `kvorum check`.
#pragma once

#include <string>
#include <vector>

namespace kvorum::app {

struct CheckFlags {
  std::vector<std::string> files;
  std::string models = "linearizable";
  std::string budget = "60s";
  std::string memory = "4G";
  std::string clock_error = "0ms";
  std::vector<std::string> initial;
  std::string html;
  bool json = false;
  bool together = false;
  bool stats = false;
  std::string history_flag;  // the first given flag that does not apply to audits
};

// Returns the exit code.
int check_files(const CheckFlags& flags);

}  // namespace kvorum::app
