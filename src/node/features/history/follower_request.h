// KV.BACKUP LOG at the follower's node. It asks one replica of each partition, and the next one if
// that has no entries to offer. A partition that is stuck does not hold up the others.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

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
    SlowPartitions& slow;
  };

  FollowerRequest(const Deps& deps, const LogRequest& request);

  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override;
  std::optional<Error> cancel(Session& session) override;
  void reply(Session& session) override;

 private:
  struct Wanted {
    std::optional<LogCursor> after;
    SlowPartitions::Hint hint = {};
    std::set<NodeId> answered = {};
    NodeId asking = {};   // its answer is awaited
    ByteView piece = {};  // the best one so far, encoded; empty before the first answer
  };

  // NodeId() if all that are up have answered.
  NodeId next_replica(PartitionId id, const Wanted& wanted) const;
  void ask_replicas();
  void take_answer(Queries::Asked asked);
  bool has_current_metadata() const;
  // When it stops waiting for the remaining partitions.
  Instant deadline() const;

  Deps deps_;
  ConnId conn_;
  std::map<PartitionId, Wanted> wanted_;
  std::vector<std::uint64_t> open_;  // the ids of queries
  std::deque<Bytes> answers_;
  const Bytes unavailable_ = encode_message(LogPiece());
  std::uint64_t round_ = 0;  // of group 0's ReadIndex
  WallMs time_;              // when that was requested
  Instant started_;
  Instant usual_deadline_ = Instant::max();  // set by the first entries
  bool has_timed_out_ = false;
  Timer timer_{deps_.runtime.timers(), [this] { deps_.runtime.wake(conn_); }};
};

}  // namespace kvorum::node
