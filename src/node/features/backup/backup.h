// One backup in progress. It produces the file piece by piece, as its connection asks for it.
#pragma once

#include <optional>

#include "node/features/backup/cut.h"
#include "node/features/backup/format.h"
#include "node/features/backup/leaderless_copy.h"
#include "node/features/backup/rdb_layout.h"
#include "node/features/backup/stream_reader.h"

namespace kvorum::node {

class Backup {
 public:
  struct Deps {
    Runtime& runtime;
    const DiskBudget& disk;
    const MemoryBudget& memory;
    ClusterModule& cluster;
    Partitions& partitions;
    MarkerGate& gate;
    const Leaderless& leaderless;
    PageReader& pages;
    const GroupDirectory& groups;
  };

  // An RDB file lacks its end record and checksum, which SyncRequest adds.
  enum class Format : std::uint8_t { kBackup, kRdb };

  // `requested` is for an RDB file.
  Backup(const Deps& deps, ConnId conn, Format format, RdbRequest requested);

  ConnId conn() const { return conn_; }
  // The time in the file's header. Empty until the cut is taken, for an RDB file, and once the
  // backup has turned out to be incomplete.
  std::optional<WallMs> time() const { return time_; }
  // Returns nothing while it waits; the connection is then woken. The last piece is empty.
  Result<std::optional<Bytes>> next_piece();

  void drain(Output& out);
  void on_cursor(CursorDone done);
  void on_message(const BackupMessage& message, NodeId from);
  void on_transfer(NodeId peer, Instant since);
  void close(Output& out);

 private:
  enum class Phase : std::uint8_t { kCutting, kProbing, kOrdered, kLeaderless, kEnded };

  Result<std::optional<Bytes>> make_piece();
  Result<std::optional<Bytes>> hold_back(ByteView piece);
  Result<void> begin_file();
  Result<void> probe();
  Result<void> check_omissions(ByteView records) const;
  Bytes leaderless_omissions() const;
  void open_streams();
  BackupHeader header();
  std::size_t piece_bytes() const;
  void read_ordered();
  void read_ordered_as_rdb();
  void read(PartitionId id, CapturedPartition& captured);
  void add_records(PartitionId id, RecordsPiece piece);
  Result<void> read_leaderless();
  void end_file();

  Deps deps_;
  ConnId conn_;
  Format format_;
  RdbRequest requested_;
  RdbLayout rdb_;  // once the cut is taken
  Phase phase_ = Phase::kCutting;
  BackupCut cut_;
  std::map<NodeId, StreamReader> streams_;  // by source
  std::optional<WallMs> time_;
  std::optional<LeaderlessCopy> leaderless_;
  BackupEncoder encoder_;
  Bytes piece_;
  std::optional<Bytes> held_back_ = Bytes();  // the start of the file, until it is sent
  std::optional<PartitionId> begun_;          // the last partition whose first frame is written
  std::optional<CursorJob> read_;             // to be sent to the disk
  bool reading_ = false;
  bool has_woken_ = false;  // for the outcome of the cut

  Result<void> exported_;
  Result<void> completeness_;  // names the first omission in the pieces so far
  Timer pause_{deps_.runtime.timers(), [this] { deps_.runtime.wake(conn_); }};
};

}  // namespace kvorum::node
