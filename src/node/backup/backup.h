// One backup in progress. It produces the file piece by piece, as its connection asks for it.
#pragma once

#include <optional>

#include "node/backup/cut.h"
#include "node/backup/format.h"
#include "node/backup/leaderless_copy.h"

namespace kvorum::node {

class Backup {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    Partitions& partitions;
    MarkerGate& gate;
    const Leaderless& leaderless;
    PageReader& pages;
  };

  Backup(const Deps& deps, ConnId conn);

  ConnId conn() const { return conn_; }
  // Returns nothing while it waits; the connection is then woken. The last piece is empty.
  Result<std::optional<Bytes>> next_piece();

  void drain(Output& out);
  void on_cursor(CursorDone done);
  Instant wake_at() const { return cut_.wake_at(); }
  // Hands the open cursors to the disk, because closing one can delete files.
  void close(Output& out);

 private:
  enum class Phase : std::uint8_t { kCutting, kOrdered, kLeaderless, kEnded };

  BackupHeader header();
  void read_ordered();
  Result<void> read_leaderless();

  Deps deps_;
  ConnId conn_;
  Phase phase_ = Phase::kCutting;
  BackupCut cut_;
  std::optional<LeaderlessCopy> leaderless_;
  BackupEncoder encoder_;
  Bytes piece_;
  std::optional<PartitionId> begun_;  // the last partition whose first frame is written
  std::optional<CursorJob> read_;     // to be sent to the disk
  bool reading_ = false;
};

}  // namespace kvorum::node
