// Builds, shrinks and drops the key indexes of this node's partitions, ordered and leaderless, and
// reads pages from them (docs/internals/ranges.md).
#pragma once

#include <functional>
#include <optional>
#include <set>

#include "base/keys/key_index.h"
#include "node/base/cluster/clock.h"
#include "node/base/cluster/metadata.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/range_read.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Indexer final : public RangeReader, public MemoryUser {
 public:
  struct Deps {
    Runtime& runtime;
    const MemoryBudget& memory;
    const Metadata& metadata;
    ClusterClock& clock;
    Partitions& partitions;
    Leaderless& leaderless;
  };

  explicit Indexer(const Deps& deps)
      : runtime_(deps.runtime),
        memory_(deps.memory),
        metadata_(deps.metadata),
        clock_(deps.clock),
        partitions_(deps.partitions),
        leaderless_(deps.leaderless) {}

  bool read(RangeRead& read, ConnId conn) override;
  Instant progressed_at() const override { return progressed_at_; }
  // Drops idle ranges, and finds those that scripts, transactions and scans have requested.
  void tick();

  // The tables count the memory of their indexes.
  std::size_t memory_bytes() const override { return 0; }
  std::size_t index_bytes() const override;
  // Shrinks the indexes only if evicting all values would not be enough.
  bool evict(std::size_t keys) override;

 private:
  // Returns nothing if the partition's index lacks the range.
  std::optional<KeyPage> page_of(PartitionId id, const RangeRead& read);
  // The same for leaderless partitions only.
  std::optional<KeyPage> leaderless_page(PartitionId id, const KeyRange& range, std::size_t count);
  // Null unless this node has that leaderless partition.
  dynamo::Table* leaderless_table(PartitionId id) const;
  // Calls `change` if the partition has an index, and accounts for its memory.
  void update(PartitionId id, const std::function<void(KeyIndex&)>& change);
  // Does the passes of one iteration of the event loop.
  void build();
  // Returns whether it has completed a range, and adds the keys that it has examined.
  bool build_slice(PartitionId id, KeyIndex& index, std::size_t& examined) const;

  Runtime& runtime_;
  const MemoryBudget& memory_;
  const Metadata& metadata_;
  ClusterClock& clock_;
  Partitions& partitions_;
  Leaderless& leaderless_;
  std::set<PartitionId> indexed_;
  std::set<PartitionId> building_;
  std::set<ConnId> waiting_;
  Instant progressed_at_;
  Instant next_sweep_;
  Timer next_slice_{runtime_.timers(), [this] { build(); }};
};

}  // namespace kvorum::node
