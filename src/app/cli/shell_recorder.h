// Records the requests of `kvorum cli` as a history for `kvorum check`.
#pragma once

#include <cstdint>
#include <fstream>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "sim/loads/ordered/request.h"
#include "wire/reply_parser.h"

namespace kvorum::app {

// Appends each operation as soon as it ends. The client is the process id and the times are those
// of the wall clock, so several shells can record into one file.
class ShellRecorder {
 public:
  using Send = std::function<Result<wire::Reply>()>;

  // A name that ends in .csv or .txt selects the CSV format, and any other JSON Lines.
  Result<void> open(const std::string& path);

  // Calls `send`, which sends `args`, and returns its result.
  Result<wire::Reply> record(std::span<const ByteView> args, const Send& send);
  // Follows SELECT, KV.LEVEL and RESET. record() does so itself.
  void track_settings(std::span<const ByteView> args);

  // Whether an operation could not be written to the file.
  bool failed() const { return file_.fail(); }

 private:
  std::optional<sim::Request> request_of(std::span<const ByteView> args) const;
  void append(const HistoryRecord& record);

  std::string path_;
  std::ofstream file_;
  std::string key_prefix_;  // "DB/" outside database 0
  std::string read_level_;
  std::string write_level_;
};

}  // namespace kvorum::app
