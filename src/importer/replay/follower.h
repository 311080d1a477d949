// Applies the writes of all shards until the cutover, which the operator starts with a signal.
#pragma once

#include <chrono>
#include <cstdint>
#include <list>
#include <set>
#include <unordered_map>

#include "importer/replay/replayer.h"
#include "importer/source/download.h"
#include "wire/resp.h"

namespace kvorum::app::importer {

class Follower {
 public:
  // The target has the dataset, which consists of the download's snapshots.
  Follower(const Destination& destination, SourceCluster& source, Download download,
           const Dataset& dataset);
  Follower(const Follower&) = delete;

  // Returns once the target has all writes that the source had executed at the signal.
  Result<void> follow();
  // Whether something happened that replaying the streams may not reproduce exactly.
  bool needs_repair() const { return !doubts_.empty(); }
  // Fails if a shard has lost writes that were applied, which a repair would delete.
  Result<void> check_history();
  std::uint64_t writes() const;
  // Afterwards: how many more writes the source has executed, other than expiries.
  Result<std::uint64_t> count_late_writes();

 private:
  struct Stream {
    Stream(Shard of, std::unique_ptr<StreamSpool> from, Replayer to);

    Shard shard;
    std::unique_ptr<StreamSpool> spool;
    Replayer replayer;
    wire::RequestParser parser;
    Position read = {};
    std::uint64_t applied_offset = 0;
    std::uint64_t lag_bytes = 0;
    StreamSpool::State state = StreamSpool::State::kConnected;
    std::optional<Position> cutover = {};
    // If the source is a replica: the offset after which a heartbeat of its primary is awaited.
    std::optional<std::uint64_t> heartbeat_after = {};
    bool has_heartbeat = false;
    std::chrono::steady_clock::time_point next_poll = {};
    std::string wait_reason = {};  // the last one that was printed
    bool is_finished = false;
  };

  Result<bool> apply_next(Stream& stream);
  Result<void> apply_commands(Stream& stream, ByteView bytes);
  Result<void> apply_command(Stream& stream, Arguments command);
  Result<void> reload(Stream& stream, Snapshot snapshot);
  Result<void> approach_cutover(Stream& stream);
  bool is_up_to_date(Stream& stream, const ReplicationState& state);
  void check_layout();
  void show_status(bool is_finishing);
  void doubt(const std::string& reason);
  Result<void> count_late_writes(Stream& stream, std::uint64_t& count);

  Destination to_;
  SourceCluster& source_;
  Layout layout_;
  std::list<Stream> streams_;
  std::set<std::string> doubts_;
  // For keys that MIGRATE has moved: the stream in which they arrived.
  std::unordered_map<std::uint64_t, const Stream*> moved_keys_;
};

}  // namespace kvorum::app::importer
