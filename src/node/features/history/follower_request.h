// KV.BACKUP LOG at the follower's node. It asks one replica of each partition, and the next one if
// that has no entries to offer.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_request.h"
#include "node/features/history/log_server.h"
#include "node/replication/ordered/group_directory.h"

namespace kvorum::node {

class FollowerRequest final : public PeerRequest {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    ClusterModule& cluster;
    const Partitions& partitions;
    const GroupDirectory& groups;
    LogServer& server;
  };

  FollowerRequest(const Deps& deps, const LogRequest& request);

  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  void reply(Session& session) override;

 private:
  struct Wanted {
    std::optional<LogCursor> after;
    std::set<NodeId> asked = {};
    std::optional<LogPiece> piece = std::nullopt;  // the best answer so far
  };

  // NodeId() if all that are up have been asked.
  NodeId next_replica(PartitionId id, const Wanted& wanted) const;
  // Returns whether any was left to ask.
  bool ask_replicas(ConnId conn);
  void take_answers(ConnId conn);
  bool has_current_metadata() const;

  Deps deps_;
  std::map<PartitionId, Wanted> wanted_;
  std::uint64_t round_ = 0;  // of group 0's ReadIndex
  WallMs time_;              // when that was requested
  bool has_timed_out_ = false;
};

}  // namespace kvorum::node
