// Fetches a backup from a node, and checks it on its way to a file.
#pragma once

#include <cstddef>

#include "app/backup/backup_input.h"
#include "app/common/output_file.h"
#include "client/client.h"

namespace kvorum::app {

class BackupDownload {
 public:
  explicit BackupDownload(const client::Endpoint& endpoint);

  // The caller opens and commits the file. An error of `check`, which gets each frame, ends the
  // download.
  Result<void> run(BackupInput& input, OutputFile& file, const BackupInput::Consumer& check = {});
  // Only this process knows that the file is safe.
  void report_completion();

 private:
  Result<Bytes> next();
  Result<wire::Reply> next_reply();
  void choose_depth();
  Duration time_ping();

  client::Client client_;
  std::size_t depth_ = 1;
  std::size_t open_ = 0;
  bool started_ = false;
};

}  // namespace kvorum::app
