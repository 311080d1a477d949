// Opens this node's children at a switch, hands them their parent's keys, and starts their first
// elections (docs/internals/splits.md).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "base/fiber.h"
#include "node/base/output.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/control/split/copies.h"
#include "node/replication/ordered/lifecycle.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class ChildOpener {
 public:
  // A voter drops the requests for votes until it knows of the switch.
  static constexpr Duration kVoteInterval = 10ms;

  struct Deps {
    Runtime& runtime;
    MemoryBudget& memory;
    Partitions& partitions;
    PartitionLifecycle& lifecycle;
  };

  explicit ChildOpener(const Deps& deps) : deps_(deps) {}
  ChildOpener(const ChildOpener&) = delete;
  ChildOpener& operator=(const ChildOpener&) = delete;
  ~ChildOpener();

  // Before the parent is closed.
  void open(SwitchedReplica replica, Output& out);
  // In every iteration, after the partitions.
  void drain() {
    if (!walks_.empty() || !elections_.empty()) [[unlikely]] {
      work();
    }
  }

 private:
  struct Walk {
    SwitchedReplica replica;
    std::unique_ptr<kv::Machine> parent;
    std::vector<std::shared_ptr<HandedState>> children;
  };
  struct Election {
    Term inherited;
    Instant due_at;
  };

  void work();
  void walk();

  Deps deps_;
  std::deque<Walk> walks_;  // the fiber has the first one
  Fiber fiber_;
  std::map<PartitionId, Election> elections_;  // of the children whose parent this node has led
  Timer vote_timer_{deps_.runtime.timers()};
};

}  // namespace kvorum::node
