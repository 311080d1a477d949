// Keeps a copied data directory out of Raft until it knows what its original may have promised.
//
// The node drops all Raft messages, and asks the other nodes for their terms and logs. Once every
// voter has answered, it votes only in later terms, and only for a log as new as all of theirs. If
// a voter stays away while the others have leaders, it continues as a new disk (rollback_guard.h).
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/members/recovery_completion.h"
#include "node/control/members/recovery_plan.h"
#include "node/control/members/rollback_guard.h"
#include "node/replication/ordered/partitions.h"
#include "store/store.h"

namespace kvorum::node {

// Invariant: the directory stays marked as a copy until its own logs have reached all promises and
// each group has had a working leader, so a restart before that begins again.
class CopyGuard {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    Partitions& partitions;
    const RecoveryCompletion& recovery;
    RollbackGuard& rollback;
  };

  explicit CopyGuard(const Deps& deps) : deps_(deps) {}
  Result<void> open(const store::Store& store);

  bool is_waiting() const { return state_ == State::kWaiting; }
  // Whether the group may receive a message.
  bool admit(Partition& partition) { return state_ == State::kOriginal || prepare(partition); }
  // Empty unless it is waiting.
  std::string note() const;
  void tick();
  void persist(store::Batch& batch);

 private:
  enum class State : std::uint8_t { kOriginal, kWaiting, kCatchingUp };

  bool prepare(Partition& partition);
  void survey_peers();
  std::vector<NodeId> unmet_voters() const;
  bool others_have_leaders() const;
  void end_waiting();
  bool has_caught_up() const;

  Deps deps_;
  State state_ = State::kOriginal;
  std::map<NodeId, Survey> surveys_;
  std::map<PartitionId, raft::Tombstone> promises_;  // also of groups that are not open yet
  Instant ask_at_;
  Instant no_leader_at_;  // when the others last lacked a leader
  bool is_mark_obsolete_ = false;
};

}  // namespace kvorum::node
