// Ends the keyspaces' transitions (docs/internals/partitions.md, Transitions). It acts only on the
// leader of group 0, and stores nothing: a new leader starts again from the first step.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/timer_queue.h"
#include "node/control/transitions/message.h"

namespace kvorum::node {

class TransitionController {
 public:
  TransitionController(Runtime& runtime, ClusterModule& cluster, MetadataGroup& meta)
      : runtime_(runtime), cluster_(cluster), meta_(meta) {}

  void on_metadata();
  // The node may have restarted with fewer records than it had when it confirmed a step.
  void on_peer_up(NodeId node);
  void on_confirmation(NodeId from, const TransitionMessage& message);

  bool is_idle() const { return !has_transitions_ && !announce_until_; }
  // Appends the requests to send.
  void advance(std::vector<TransitionEnvelope>& out);

 private:
  // One pass through the steps. It is void once the transition, the placement or the nodes change.
  struct Attempt {
    std::uint64_t transition = 0;  // its version
    std::uint64_t placement = 0;   // its number
    TransitionMessage request;     // of the current step
    std::vector<NodeId> awaited;   // empty: all steps are complete
    Instant warn_at;
  };

  bool is_leader();
  void announce_commit();
  std::vector<NodeId> participants(const Keyspace& keyspace) const;
  // Returns whether all steps are complete.
  bool advance(const Keyspace& keyspace, bool retry, std::vector<TransitionEnvelope>& out);
  void warn_if_slow(const Keyspace& keyspace, Attempt& attempt);
  void propose_end(const std::vector<PartitionId>& complete);

  Runtime& runtime_;
  ClusterModule& cluster_;
  MetadataGroup& meta_;
  bool has_transitions_ = false;
  bool has_news_ = false;
  Term term_;                                // in which the attempts began
  std::map<PartitionId, Attempt> attempts_;  // by the keyspace's first partition
  std::uint64_t proposed_over_ = 0;          // the table version that the last proposal expects
  std::optional<Instant> announce_until_;
  std::uint64_t announced_in_ = 0;  // that event-loop iteration
  Timer retry_{runtime_.timers()};
};

}  // namespace kvorum::node
