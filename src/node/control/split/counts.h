// Counts the commands that the planned splits would affect. The counts are kept in memory, and
// survive as long as any node runs.
#pragma once

#include <cstdint>
#include <map>

#include "model/keyspaces/split_counter.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/control/split/report.h"

namespace kvorum::node {

class SplitCounts final : public SplitCounter {
 public:
  SplitCounts(const Runtime& runtime, const Metadata& metadata)
      : runtime_(runtime), metadata_(metadata) {}

  void on_metadata();
  bool has_plans() const { return !plans_.empty(); }
  PlanCounts of(const Split& split) const;
  // Adds what another node knows.
  void merge(std::uint64_t plan, const PlanCounts& counts);

  // SplitCounter
  const Keyspace* planned_layout(PartitionId parent) const override;
  void count(PartitionId parent, Crossing crossing, const Command& command) override;

 private:
  struct Plan {
    Keyspace layout;
    Instant since;
    CommandTally refused;
    CommandTally divided;
  };

  // Split::plan of the partition's keyspace, or 0.
  std::uint64_t plan_of(PartitionId parent) const;

  const Runtime& runtime_;
  const Metadata& metadata_;
  std::map<std::uint64_t, Plan> plans_;  // by Split::plan
};

}  // namespace kvorum::node
