// The time that the nodes agree on, and how far this node's wall clock is from it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "dynamo/message.h"
#include "node/base/cluster/log_clock.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/wall_clocks.h"
#include "node/base/runtime.h"
#include "raft/message.h"

namespace kvorum::node {

class ClusterClock {
 public:
  ClusterClock(Runtime& runtime, const Metadata& metadata, MetadataGroup& meta)
      : runtime_(runtime),
        metadata_(metadata),
        meta_(meta),
        walls_(runtime.self(), runtime.options().election_timeout) {}

  WallClocks& walls() { return walls_; }
  // Sets group 0's clock from a message of a node that knows its log time, plus the message's age.
  void follow(LogClock& clock, const raft::Message& message, Now now);
  // Whether the last message that set the clock may have waited unnoticed, as it does if this node
  // is paused just after its start. Without a leader, the next message from any node replaces it.
  bool is_provisional() const { return is_provisional_; }
  // The log time of group 0, which leaderless keyspaces use. A node that has met too few others
  // since its start falls back on its own clock.
  Now now() const;
  ClockOffset offset() const { return meta_.machine().clock_offset(); }
  WallMs system_time() const { return offset().to_system(now().wall); }  // of the majority
  // How far now() can be from the leader's log time, whatever the wall clocks say. Empty while this
  // node follows no leader of group 0.
  std::optional<std::int64_t> error_ms() const;
  // How far it can be from any other node's.
  std::int64_t error_to_peers_ms() const;

  // A node with a wrong wall clock can lag by its link's round trip. It would add a quorum write to
  // a key that has already expired on the other replicas, and so lose it. Their answers to its read
  // therefore carry reached_time(), and now() is never earlier than that.
  dynamo::ReachedTime reached_time() const;
  void on_leaderless_message(const dynamo::Message& message);
  // For each message from the leader of group 0.
  void on_leader_time(Term term, WallMs log_time);

  // For a partition whose log time no node knows, and whose log has reached `stamp`. Of several
  // possible times, it returns one that expires no key early.
  std::optional<WallMs> estimate_time(const std::vector<NodeId>& nodes,
                                      const ClockOffset& of_partition, WallMs stamp, Now now) const;
  // For a new partition: the log time of group 0.
  std::optional<WallMs> estimate_first_time(const std::vector<NodeId>& nodes, Now now) const;

  // Logs when this node's wall clock starts or stops differing from the majority's.
  void check_skew();
  // How far system_time() is behind its value before a step back, as seen since this node's start.
  std::int64_t stepped_back_ms() const {
    return std::max(before_step_ - system_time(), std::int64_t{0});
  }
  std::int64_t ahead_ms() const { return ahead_ms_; }
  bool is_skewed() const { return skewed_; }

 private:
  WallMs log_time(Instant now) const;  // without `confirmed_`
  void on_reached_time(const dynamo::ReachedTime& reached);
  // Advances now() to another node's, if that is at most the clock skew ahead. Neither an election
  // nor a late leader then takes now() back, because this node is about to confirm it to a quorum.
  void on_replica_time(WallMs time);

  Runtime& runtime_;
  const Metadata& metadata_;
  MetadataGroup& meta_;
  WallClocks walls_;
  dynamo::ReachedTime from_leader_;
  Instant from_leader_at_;
  dynamo::ReachedTime from_replicas_;
  WallMs confirmed_;
  std::optional<ClockOffset> last_offset_;  // at the last check_skew()
  WallMs before_step_;
  std::int64_t error_ms_ = 0;  // as of the last reading that was followed
  std::int64_t ahead_ms_ = 0;
  bool skewed_ = false;
  bool is_provisional_ = false;
};

}  // namespace kvorum::node
