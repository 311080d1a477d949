// Stores the replies of KV.BACKUP LOG in a history, and decides when a base begins
// (docs/internals/backup.md). The caller has the connections and the clock. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "history/directory.h"
#include "history/log_file.h"
#include "node/features/history/log_reply.h"

namespace kvorum::history {

// A request, and its reply with compressed entries.
struct Round {
  node::LogRequest request;
  node::LogReply reply;
  std::map<PartitionId, std::vector<PackedEntries>> entries;

  // Takes the encoded reply. It needs no follower, so it can run outside that one's lock.
  Result<void> set_reply(ByteView encoded);
  bool has_confirmation() const;
};

struct BaseJob {
  std::uint64_t number = 0;
  ClusterId cluster;
  Formation recovery;  // MemberList::recovery

  // Fails for the backup of a cluster whose entries the base's log does not have.
  Result<void> check(const node::BackupHeader& header) const;
};

class Follower {
 public:
  static constexpr Duration kBaseInterval = std::chrono::days(1);
  // Between the bases for failures and new keyspaces.
  static constexpr Duration kExtraBaseInterval = std::chrono::minutes(10);
  static constexpr Duration kBaseRetryDelay = 10s;
  // A base is not requested while a partition has been silent for longer.
  static constexpr Duration kMaxSilence = 5s;
  static constexpr std::uint64_t kLogBytesPerBaseByte = 20;

  struct Options {
    std::filesystem::path directory;
    std::function<void(const std::string&)> warn;
    std::uint64_t min_log_bytes = std::uint64_t{1} << 30;  // to cause a base
  };

  // Locks the directory, and continues its last log.
  static Result<Follower> open(Options options);

  // Selects the partitions without an answer to a request that was made after that time.
  std::set<PartitionId> silent_since(Instant time) const;
  Round begin_round(const std::set<PartitionId>& partitions) const;
  // Takes the last round that was begun. Returns the partitions to request again at once: those
  // that have more entries waiting, and the children of a split.
  // Errors: kIdentity if the reply is from another cluster, and those of sync().
  Result<std::set<PartitionId>> add(const Round& round, Instant asked_at);
  // After an error, the follower requests no entries until a later call succeeds.
  Result<void> sync();
  std::size_t pending_bytes() const { return writer_ ? writer_->pending_bytes() : 0; }

  // Until when all partitions are confirmed on disk. It stands still during a hole and before the
  // first base, so that the alert fires unless a base succeeds.
  std::optional<WallMs> confirmed() const { return confirmed_; }
  // That of the last reply; 0 before the first one.
  WallMs cluster_time() const { return cluster_time_; }

  // If a base is due, begins its log. The caller must then take the base, and call end_base().
  Result<std::optional<BaseJob>> begin_base(Instant now);
  // An incomplete base has succeeded, because it has all ordered keyspaces.
  void end_base(bool succeeded, Instant now);

 private:
  struct Partition {
    std::optional<node::LogCursor> cursor;
    std::optional<WallMs> confirmed;
    Instant answered_at = Instant::min();
  };
  enum class Need : std::uint8_t { kNone, kRateLimited, kAtOnce };

  Follower(Options options, File lock) : options_(std::move(options)), lock_(std::move(lock)) {}

  Result<void> resume(const Listing& listing);
  Result<void> resume_log();
  void read_cluster(const Listing& listing);
  // Changes the state, both for new frames and for those of the resumed log.
  void apply(const LogFrame& frame);
  void apply_table(const KeyspaceTable& table);
  bool is_newly_split(const Keyspace& keyspace) const;
  void record(const LogFrame& frame);
  void add_piece(PartitionId id, const Round& round);
  Result<void> begin_after_hole(const node::LogReply& reply);
  Result<void> begin_log(LogHeader header, const std::vector<LogFrame>& frames);
  bool is_base_due(Instant now) const;
  std::uint64_t size_of_base() const;

  Options options_;
  File lock_;
  LogHeader header_;  // of the last log; `cluster` is 0 in a new directory
  std::optional<LogWriter> writer_;
  std::string hole_;  // why there is no writer
  bool is_disk_failing_ = false;

  std::optional<KeyspaceTable> table_;
  std::map<PartitionId, Partition> partitions_;
  WallMs cluster_time_;
  std::optional<WallMs> confirmed_;
  std::optional<WallMs> history_time_;  // what the cluster has recorded, also of earlier runs

  Need need_ = Need::kNone;
  bool is_in_hole_ = false;       // or has no base yet; it lasts until a base succeeds
  bool awaits_own_base_ = false;  // the log is new, and has no hole and no attempt at a base
  bool is_base_running_ = false;
  Instant next_extra_base_ = Instant::min();
  std::uint64_t base_bytes_ = 0;
};

}  // namespace kvorum::history
