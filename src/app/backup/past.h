// kvorum backup --list and --from
#pragma once

#include <string>

namespace kvorum::app {

struct ReplayFlags {
  std::string from;
  std::string at;
  std::string out;
  std::string only_db;
};

// Both return the exit code.
int list_history(const std::string& dir);
int replay_history(const ReplayFlags& flags);

}  // namespace kvorum::app
