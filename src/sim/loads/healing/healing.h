// Sets replace-replicas-after while the faults last, and checks each change of the keyspace table:
// healing keeps the zone rule, and removes no member (docs/internals/simulating-healing.md).
#pragma once

#include <set>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/backup/ledger.h"
#include "sim/loads/membership/operator.h"

namespace kvorum::sim {

// Enables healing in this share of the seeds with placement.
void draw_healing(Options& options, std::uint64_t percent);

class Healing final : public Load {
 public:
  explicit Healing(World& world) : Load(world) {}

  void prepare() override;
  void on_iteration(const Server& server) override;
  void stop() override;
  std::string unfinished() const override;
  void drill() override;

 private:
  void turn_on();
  void require(const Caller::Args& command);
  void await_rest();
  bool has_marks() const;
  void check_members(const MemberList& before);
  void check_replacement(const std::vector<NodeId>& before, const std::vector<NodeId>& after,
                         const char* count);

  const Operator& operator_ = world_.load<Operator>();
  Ledger ledger_{world_};
  KeyspaceTable table_;
  std::set<NodeId> removals_;  // that were ever requested
  bool is_on_ = false;
};

}  // namespace kvorum::sim
