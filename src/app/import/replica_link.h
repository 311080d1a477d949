// A connection on which the importer acts as a replica of a Redis or Valkey server.
#pragma once

#include <chrono>
#include <cstdint>
#include <initializer_list>

#include "app/import/console.h"
#include "app/import/snapshot.h"
#include "app/import/source_url.h"
#include "app/import/temp_file.h"

namespace kvorum::app::importer {

// The position in its replication stream up to which the server has executed writes.
Result<std::uint64_t> current_offset(const SourceServer& server);

class ReplicaLink {
 public:
  static Result<ReplicaLink> open(const SourceServer& server);

  // An ordinary command, before the synchronization.
  Result<wire::Reply> ask(std::initializer_list<ByteView> request);
  // Requests a full synchronization, and downloads the snapshot.
  Result<Snapshot> fetch_snapshot(bool with_stream, Console& console);

  // After that: the snapshot's position in the replication stream.
  std::uint64_t snapshot_offset() const { return snapshot_offset_; }
  // The next bytes from the server, valid until the next call. Empty after a short wait.
  Result<ByteView> receive();
  Result<void> acknowledge(std::uint64_t offset);

 private:
  friend Result<std::uint64_t> current_offset(const SourceServer& server);
  using Clock = std::chrono::steady_clock;

  explicit ReplicaLink(client::Connection connection) : connection_(std::move(connection)) {}

  Result<void> send(std::initializer_list<ByteView> request);
  Result<void> log_in(const client::Login& login);
  tl::unexpected<Error> refusal(ByteView command, ByteView error) const;
  Result<void> receive_more(Console& console);
  Result<Bytes> read_line(Console& console);
  Result<void> request_sync(bool with_stream, Console& console);
  Result<void> download(ByteView header, TempFile& file, Console& console);

  client::Connection connection_;
  Bytes unread_;
  Bytes returned_;
  Clock::time_point heard_at_ = Clock::now();
  std::uint64_t snapshot_offset_ = 0;
};

}  // namespace kvorum::app::importer
