// Reads a backup from a file or a node, and reports progress and contents on standard error.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "node/features/backup/format.h"
#include "text/status_line.h"

namespace kvorum::app {

class BackupInput {
 public:
  // Returns the next bytes of the backup, and none at its end.
  using Source = std::function<Result<Bytes>()>;
  using Consumer = std::function<Result<void>(const node::BackupFrame&)>;

  // Returns once the whole backup has passed its checksums. SIGINT and SIGTERM end it with an
  // error.
  Result<void> read(const Source& source, const Consumer& consumer);
  // Instead of read(), for a caller that makes the bytes itself. It shows no progress.
  Result<void> add(ByteView bytes, const Consumer& consumer);
  // Shows the progress of a consumer that divides a partition, in bytes. Fails after those signals.
  Result<void> report_division(std::uint64_t copied, std::uint64_t total);

  // "1,234 keys in 3 keyspaces (5.6 MB), taken at ..."
  std::string summary() const;
  // Otherwise it may lack acknowledged writes, as its warnings say.
  bool is_complete() const { return is_complete_; }
  void print_warnings() const;

 private:
  void note(const node::BackupFrame& frame);
  void draw_progress();

  node::BackupDecoder decoder_;
  node::BackupHeader header_;
  std::uint64_t keys_ = 0;
  std::uint64_t bytes_ = 0;
  std::vector<std::string> warnings_;
  bool is_complete_ = true;
  StatusLine progress_;
};

// From now on, SIGINT, SIGTERM and SIGHUP only make check_interruption() fail.
void catch_interruptions();
Result<void> check_interruption();

// "-" is standard input.
Result<BackupInput::Source> open_backup_file(const std::string& path);

// The exit code for an error of BackupInput::read().
int backup_exit_code(const Error& error);

}  // namespace kvorum::app
