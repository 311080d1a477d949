// The leader's part of the digest check: it logs check entries, and gives up leadership when its
// own replica is suspect.
#pragma once

#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/leadership/leader_choice.h"
#include "raft/raft.h"

namespace kvorum::node {

// A check is an empty entry with this payload; the state machine ignores it.
inline constexpr ByteView kCheckPayload = "\x01";
inline constexpr Duration kCheckInterval = 3s;

class CheckProposer {
 public:
  CheckProposer(PartitionId partition, const Runtime& runtime, DiskBudget& disk,
                const SuccessorChoice& choose_successor)
      : partition_(partition),
        runtime_(runtime),
        disk_(disk),
        choose_successor_(choose_successor) {}

  // A replica needs a check even if the partition has not changed.
  void request() { requested_ = true; }
  // Instant::max() withdraws it.
  void step_down_at(Instant time) { transfer_at_ = time; }
  // Does nothing on a follower. `now.wall` is log time.
  void lead(raft::Raft& raft, bool quarantined, Now now);

 private:
  void transfer_leadership(raft::Raft& raft, bool quarantined, Now now);

  PartitionId partition_;
  const Runtime& runtime_;
  DiskBudget& disk_;
  const SuccessorChoice& choose_successor_;
  Index proposed_;
  Instant proposed_at_ = runtime_.now().mono;
  bool requested_ = false;
  Instant transfer_at_ = Instant::max();
  std::ptrdiff_t transfers_ = 0;
};

}  // namespace kvorum::node
