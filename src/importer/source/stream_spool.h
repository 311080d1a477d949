// Receives the replication stream on its own thread and keeps it on disk until it is applied. The
// source would disconnect a replica that does not read while it loads the snapshot. After a broken
// connection the thread reconnects. Unlike a replica, it refuses a source that has lost writes.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "psync/replica_link.h"
#include "psync/temp_file.h"

namespace kvorum::app::importer {

class StreamSpool {
 public:
  // Returns the server to reconnect to; empty if the shard no longer exists.
  using Locate = std::function<Result<std::optional<SourceServer>>()>;

  enum class State : std::uint8_t { kConnected, kReconnecting, kEnded };

  struct Piece {
    // After a full resynchronization. It replaces all earlier data, and comes without bytes.
    std::unique_ptr<Snapshot> snapshot;
    Bytes bytes;
    Position end;
    std::uint64_t unread_bytes = 0;  // that follow
    State state = State::kConnected;
    std::vector<std::string> events;  // sentences about the connection, for the operator
  };

  StreamSpool(ReplicaLink link, TempFile file, Locate locate);

  // Does not wait. An error that ends the stream comes after its last bytes.
  Result<Piece> read();
  // The source is told this offset, and shows it in INFO.
  void set_applied_offset(std::uint64_t offset) { applied_ = offset; }
  // Leaves a server that is no longer the primary.
  void reconnect() { must_reconnect_ = true; }

 private:
  Result<void> run(const std::stop_token& stop);
  Result<std::string> receive_until_broken(const std::stop_token& stop);
  Result<void> retry_resume(const std::stop_token& stop);
  Result<void> resume(const std::stop_token& stop);
  void set_state(State state, std::string event);

  ReplicaLink link_;  // only the thread uses these two
  Locate locate_;
  std::atomic<std::uint64_t> applied_ = 0;
  std::atomic<bool> must_reconnect_ = false;

  // Only the thread changes the file, the state and `received_`, so it reads them without the lock.
  std::mutex mutex_;
  std::condition_variable_any stopped_;
  std::optional<TempFile> file_;
  std::uint64_t first_;  // the offset in the stream at which the file begins
  std::uint64_t read_;
  Position received_;
  std::unique_ptr<Snapshot> snapshot_;
  State state_ = State::kConnected;
  std::vector<std::string> events_;
  std::optional<Error> error_;

  std::jthread thread_;  // last, so that it ends first
};

}  // namespace kvorum::app::importer
