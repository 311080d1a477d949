// Where a fenced replica saves the writes that only it may have.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::node {

// No method waits for the disk.
class WriteArchive {
 public:
  virtual ~WriteArchive() = default;

  // Adds a piece to the file. After the last one, the file is synced and gets its name. Call it
  // only when poll() has returned a result.
  virtual void append(const std::string& name, Bytes piece, bool is_first, bool is_last) = 0;
  // The result of the last append(), once; empty while that is in progress.
  virtual std::optional<Result<void>> poll() = 0;
  // The paths of the complete files that nobody has removed.
  virtual std::vector<std::string> files() const = 0;
};

}  // namespace kvorum::node
