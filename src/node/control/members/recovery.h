// A survivor's part in `kvorum recover`. The tool sends each step as KV.RECOVER to one node, which
// runs it on itself and on the other survivors:
//
//   SURVEY   reports what the node has.
//   PREPARE  stores a new bootstrap id, so that the lost nodes can never link to this one again,
//            and stops all Raft traffic. It reports once more, when the id is on disk.
//   CHOOSE   deletes the replicas that are given up, and names those that others are repaired from
//            (replica_choice.h). It is left out if all are sound and complete. PREPARE is then
//            repeated until the deletions are on disk.
//   COMMIT   lets the node with the best log take over each group that has no majority left. The
//            ordinary reconfiguration then gives the other survivors their votes back.
//
// An interrupted recovery is repeated from its beginning.
//
// A node opens the children of a split only when it knows of the switch. So the survivors send each
// other their tables, and SURVEY and PREPARE fail until all have the same switches.
#pragma once

#include <optional>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/members/copy_guard.h"
#include "node/control/members/messages.h"
#include "node/control/members/recovery_completion.h"
#include "node/control/members/recovery_plan.h"
#include "node/replication/ordered/module.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Recovery {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    Partitions& partitions;
    const OrderedModule& ordered;
    RecoveryCompletion& completion;
    const CopyGuard& copy;
  };

  explicit Recovery(const Deps& deps) : deps_(deps) {}

  Result<RequestPtr> make_request(Args args);
  void on_query(const Query& query);
  bool is_frozen() const { return prepared_.has_value(); }

  // A PREPARE is answered when the batch of its iteration is on disk.
  bool waits_for_disk() const { return !waiting_.empty() && !ticket_; }
  void ticketed(std::uint64_t ticket) { ticket_ = ticket; }
  void persisted(std::uint64_t ticket);

 private:
  class StepRequest;

  bool is_partial(const Partition& partition) const;
  void share_table() const;
  Survey survey() const;
  Result<void> prepare(const MembersMessage& message);
  Result<void> check_prepared(const MembersMessage& message) const;
  Result<void> choose(const MembersMessage& message);
  Result<void> commit(const MembersMessage& message);
  void answer(const Query& query, const Result<void>& done);

  Deps deps_;
  std::optional<Formation> prepared_;
  std::vector<Query> waiting_;
  std::optional<std::uint64_t> ticket_;
};

}  // namespace kvorum::node
