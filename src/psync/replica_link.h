// A connection on which the importer acts as a replica of a Redis or Valkey server.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "psync/snapshot.h"
#include "psync/source_url.h"
#include "psync/temp_file.h"

namespace kvorum::app::importer {

// A place in a replication stream. The ID changes with a failover or a restart.
struct Position {
  std::string id;
  std::uint64_t offset = 0;
};

struct ReplicationState {
  Position position;  // up to which the server has executed writes
  bool is_replica = false;
  bool has_lost_primary = false;
  Position inherited = {};  // of its former primary, or of the file that it started from
};

Result<ReplicationState> replication_state(const SourceServer& server);

// The error of a source that lacks writes which it had sent earlier.
inline constexpr ErrorCode kOtherHistory = ErrorCode::kStale;

// Fails with kOtherHistory unless the server's data includes the stream up to that position.
Result<void> check_history(const SourceServer& server, const Position& received);

class ReplicaLink {
 public:
  // Called during a download. A total of 0 is unknown. An error ends the download.
  using OnProgress = std::function<Result<void>(std::uint64_t done, std::uint64_t total)>;

  static Result<ReplicaLink> open(const SourceServer& server);
  explicit ReplicaLink(client::Connection connection) : connection_(std::move(connection)) {}

  // An ordinary command, before the synchronization.
  Result<wire::Reply> ask(std::initializer_list<ByteView> request);
  // The error kRefused, for an error reply.
  std::unexpected<Error> refusal(ByteView command, ByteView error) const;

  // Requests a full synchronization, and downloads the snapshot.
  Result<Snapshot> fetch_snapshot(bool with_stream, const OnProgress& on_progress);
  // Requests the stream after that position. Returns a new snapshot if the server no longer has it.
  Result<std::optional<Snapshot>> resume(const Position& position, const OnProgress& on_progress);
  // Downloads the RDB file of a kvorum node, which has no stream. Each mapping is
  // "KEYSPACE=NUMBER".
  Result<Snapshot> fetch_export(const std::vector<std::string>& mappings,
                                const OnProgress& on_progress);

  // After the synchronization: where the stream begins.
  const Position& start() const { return start_; }
  // The next bytes from the server, valid until the next call. Empty after a short wait.
  Result<ByteView> receive();
  Result<void> acknowledge(std::uint64_t offset);
  std::string address() const { return to_string(connection_.endpoint()); }

 private:
  using Clock = std::chrono::steady_clock;

  Result<void> send(std::initializer_list<ByteView> request);
  Result<void> log_in(const client::Login& login);
  Result<void> receive_more();
  Result<Bytes> read_line(const OnProgress& on_progress);
  Result<Bytes> request_sync(bool with_stream, ByteView id, ByteView offset,
                             const OnProgress& on_progress);
  Result<Snapshot> accept_full_sync(ByteView reply, const OnProgress& on_progress);
  Result<Snapshot> receive_snapshot(ByteView command, const OnProgress& on_progress);
  Result<void> download(ByteView delimiter, std::uint64_t size, TempFile& file,
                        const OnProgress& on_progress);

  client::Connection connection_;
  Bytes unread_;
  Bytes returned_;
  Clock::time_point heard_at_ = Clock::now();
  Position start_;
};

}  // namespace kvorum::app::importer
