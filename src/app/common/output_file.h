// A file that gets its name only when it is complete and synced. Only its owner may read it.
#pragma once

#include <filesystem>
#include <string>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::app {

class OutputFile {
 public:
  OutputFile() = default;
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;
  ~OutputFile();  // deletes it unless it was committed

  // "-" is standard output. That, a pipe or a device is written directly.
  Result<void> open(const std::string& path);
  Result<void> write(ByteView bytes);
  // Also deletes an earlier FILE.incomplete.
  Result<void> commit();
  // Names it FILE.incomplete, so that FILE stays as it is. Returns that name, or "the output" if it
  // was written directly.
  Result<std::string> commit_incomplete();

 private:
  Result<void> rename_to(const std::string& name);
  std::unexpected<Error> failure(ErrorCode code = ErrorCode::kIo) const;

  std::string shown_;
  std::filesystem::path target_;
  std::string partial_;  // its name until then; empty if it is written directly
  int file_ = -1;
  std::size_t unsynced_ = 0;
};

}  // namespace kvorum::app
