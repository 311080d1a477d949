// KV.BACKUP and SYNC, and this node's part in the backups of others.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/session/handlers.h"
#include "node/features/backup/backup.h"
#include "node/features/backup/write_rescue.h"
#include "node/features/history/module.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/module.h"

namespace kvorum::node {

class BackupModule {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Handlers& handlers;
    const DiskBudget& disk;
    const MemoryBudget& memory;
    Partitions& partitions;
    ClusterModule& cluster;
    OrderedModule& ordered;
    LeaderlessModule& leaderless;
    HistoryModule& history;
  };

  explicit BackupModule(const Deps& deps);
  BackupModule(const BackupModule&) = delete;  // its parts refer to one another

  // Returns false if the query is malformed.
  bool on_query(const Query& query);
  void on_cursor(CursorDone done);
  void on_fetched() { pages_.on_fetched(); }
  void on_transfer(NodeId peer, Instant since);
  void on_disconnect(ConnId conn);
  void drain(Output& out);
  // Call it before the leaderless replica is drained, because that may start over.
  void rescue_writes() { rescue_.drain(); }

 private:
  class PieceRequest;

  void configure_sync(const Session& session, Args args, ReplyWriter& reply);
  Result<void> start_sync(ConnId conn);
  Result<void> start(ConnId conn, Backup::Format format, RdbRequest requested = {});
  Result<std::optional<Bytes>> next_piece(ConnId conn);
  void end(ByteView outcome);
  void on_marker(const BackupMessage& message, const BackupMarker& marker, NodeId from);
  Result<WallMs> take_downloaded(ConnId conn);

  Deps deps_;
  PageReader pages_;
  WriteRescue rescue_{{deps_.runtime, deps_.cluster, deps_.leaderless}};
  std::unique_ptr<Backup> backup_;                 // one at a time
  Timer expiry_{deps_.runtime.timers()};           // of a backup whose client is idle
  std::map<std::uint64_t, BackupSource> sources_;  // by the marker's id
  std::map<ConnId, RdbRequest> wants_rdb_only_;
  std::map<ConnId, WallMs> downloaded_;  // the last file that each connection has read to its end
  std::set<ConnId> at_end_;  // their last backup is complete, and they may have requested ahead
  std::vector<std::unique_ptr<Backup>> ended_;  // until the next drain()
};

}  // namespace kvorum::node
