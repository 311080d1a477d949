// A segment is a base with the logs that continue it. Scanning it finds the times that it can
// restore, and where the entries of each partition are.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "history/file.h"
#include "history/log_file.h"
#include "model/clock_offset.h"
#include "node/features/backup/format.h"

namespace kvorum::history {

inline constexpr WallMs kEndOfTime{INT64_MAX};

using OnBackupFrame = std::function<Result<void>(const node::BackupFrame&)>;
// Receives the number of bytes that were read since the last call. An error ends the work.
using OnBytesRead = std::function<Result<void>(std::uint64_t)>;

// Passes on all frames of the base, and checks their checksums.
Result<void> read_base(const File& base, const OnBackupFrame& on_frame, const OnBytesRead& on_read);

// By their numbers. They stay readable if the follower deletes them.
struct HistoryFiles {
  std::map<std::uint64_t, Result<File>> bases;
  std::map<std::uint64_t, Result<LogReader>> logs;  // an error stands for a missing one too
};

// The log of one partition after the base.
struct PartitionLog {
  struct Frame {
    LogReader* log = nullptr;
    LogEntries entries;
  };

  Index base_index;
  ClockOffset base_offset;
  Index last;                                  // of the entries found so far
  std::vector<Frame> frames;                   // the first one may begin before the base
  std::vector<LogConfirmation> confirmations;  // of equal ones, only the latest
  WallMs confirmed;                            // 0: never
  std::string hole;                            // why nothing later is usable, if that is known
};

// Both times are usable.
struct Period {
  WallMs from;
  WallMs to;
  std::string hole;  // why the next time is not; empty if it merely lacks a confirmation
};

struct Segment {
  struct TableChange {
    WallMs after;  // the change happened between these two times
    WallMs before;
    KeyspaceTable table;
  };

  // The first time at which the base's keyspace is known to be gone.
  WallMs dropped_at(const Keyspace& keyspace) const;
  // The last time at which a selected keyspace can be restored.
  WallMs confirmed(const Keyspace& keyspace) const;
  bool is_selected(const Keyspace& keyspace) const { return !only || *only == keyspace.id; }
  // Ascending.
  std::vector<Period> periods() const;
  // The table at this time, and then those that may have replaced it by then.
  std::vector<const KeyspaceTable*> possible_tables(WallMs time) const;

  std::uint64_t number = 0;
  const File* base = nullptr;
  node::BackupHeader header;
  std::optional<KeyspaceId> only;
  WallMs start;  // just after the base's snapshot point
  std::map<PartitionId, PartitionLog> partitions;
  std::vector<TableChange> changes;
  std::string damage;  // the first file that is damaged, missing or too new
};

// Null if the table does not have it. A keyspace that was created again is another one, but one
// that was split is the same.
const Keyspace* find_same(const KeyspaceTable& table, const Keyspace& keyspace);

struct ScanOptions {
  std::string only_db;        // a keyspace's name or number; empty: all
  WallMs limit = kEndOfTime;  // it stops when all partitions are confirmed up to this time
  bool for_replay = true;     // otherwise it keeps only the frames that are notable
  OnBytesRead on_read;
};

// Fails only if on_read does. A base that is unreadable, or lacks `only_db`, has no periods.
Result<Segment> scan_segment(HistoryFiles& files, std::uint64_t number, const ScanOptions& options);

}  // namespace kvorum::history
