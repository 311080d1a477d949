// Sets replace-replicas-after while the faults last, and checks each change of the keyspace table:
// healing keeps the zone rule, and removes no member (docs/internals/simulating-healing.md).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/engine/caller.h"
#include "sim/engine/load.h"
#include "sim/loads/backup/ledger.h"
#include "sim/loads/membership/operator.h"

namespace kvorum::sim {

class Healing final : public Load {
 public:
  Healing(Caller& caller, const Operator& members)
      : caller_(caller), cluster_(caller.cluster()), operator_(members), ledger_(caller) {}

  void prepare();  // before the faults; runs the simulation
  void start() override {}
  void on_iteration();
  void stop() override;
  std::string unfinished() const override;
  // After the other checks, because it causes faults of its own.
  void run_history();
  void report(Outcome& outcome) override { outcome.counts.merge(counts_); }

 private:
  void turn_on();
  void require(const Caller::Args& command);
  void await_rest();
  bool has_marks() const;
  void check_members(const MemberList& before);
  void check_replacement(const std::vector<NodeId>& before, const std::vector<NodeId>& after,
                         const char* count);

  Caller& caller_;
  Cluster& cluster_;
  const Operator& operator_;
  Ledger ledger_;
  KeyspaceTable table_;
  std::set<NodeId> removals_;  // that were ever requested
  bool is_on_ = false;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace kvorum::sim
