// The per-node logs of one run (output_log1.txt and so on) are parts of one history. Alone, a log
// shows reads of values that were written through other nodes.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace kvorum::app {

// The logs in the directory of `path` that have its session, `path` included, by name. Empty if
// `path` is not such a log.
std::vector<std::string> logs_of_same_run(const std::string& path);

// The logs have no initial values, but the history.jsonl that `kvorum run` writes beside them has.
std::vector<std::pair<std::string, std::string>> initial_values_of_run(const std::string& log);

}  // namespace kvorum::app
