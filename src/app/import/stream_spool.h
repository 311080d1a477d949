// Receives the replication stream on its own thread and keeps it on disk until it is applied. The
// source would disconnect a replica that does not read while it loads the snapshot.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <thread>

#include "app/import/replica_link.h"
#include "app/import/temp_file.h"

namespace kvorum::app::importer {

// Offsets are those of the source's replication stream.
class StreamSpool {
 public:
  StreamSpool(ReplicaLink link, TempFile file);

  // The next bytes; empty after a short wait. The link's error comes after its last bytes.
  Result<Bytes> read();
  std::uint64_t read_offset() const { return read_; }
  std::uint64_t received_offset() const;
  // The source is told this offset, and shows it in INFO.
  void set_applied_offset(std::uint64_t offset);

 private:
  Result<void> receive_all(const std::stop_token& stop);

  ReplicaLink link_;  // only the thread uses it
  TempFile file_;
  const std::uint64_t first_;
  std::uint64_t read_;

  mutable std::mutex mutex_;
  std::condition_variable arrived_;
  std::uint64_t received_;
  std::uint64_t applied_;
  std::optional<Error> error_;

  std::jthread thread_;  // last, so that it ends first
};

}  // namespace kvorum::app::importer
