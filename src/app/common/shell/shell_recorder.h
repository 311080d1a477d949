// Records the requests of `kvorum cli` as a history for `kvorum check`.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "wire/reply_parser.h"

namespace kvorum::app {

// Appends each operation as soon as it ends. The client is the process id and the times are those
// of the wall clock, so several shells can record into one file.
class ShellRecorder {
 public:
  using Send = std::function<Result<wire::Reply>()>;

  virtual ~ShellRecorder() = default;

  // Calls `send`, which sends `args`, and returns its result.
  virtual Result<wire::Reply> record(std::span<const ByteView> args, const Send& send) = 0;
  // Follows SELECT, KV.LEVEL and RESET. record() does so itself.
  virtual void track_settings(std::span<const ByteView> args) = 0;

  // Whether an operation could not be written to the file, or was a write that it cannot express.
  virtual bool failed() const = 0;
};

// A name that ends in .csv or .txt selects the CSV format, and any other JSON Lines.
Result<std::unique_ptr<ShellRecorder>> open_shell_recorder(const std::string& path);

}  // namespace kvorum::app
