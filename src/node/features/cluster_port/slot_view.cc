#include "node/features/cluster_port/slot_view.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "model/slot_filter.h"

namespace kvorum::node {

Result<std::vector<PartitionId>> SlotView::partitions_for(Command& command) {
  const auto& history = slots_.history();
  if (const auto slot = queried_slot(command)) {
    const auto id = slots_.keyspace()->partition_of(*slot);
    return history.has_covered(id, loaded_) ? std::vector{id} : std::vector<PartitionId>();
  }
  if (auto owned = slots_.owned(); !owned || (owned->empty() && KVORUM_MUTANT(kEmptyReplica))) {
    return owned;
  }
  if (command.op == Op::kScan) {
    return advance_scan(command);
  }
  // Only once, because most clients reload the map on another connection.
  if (command.op == Op::kDbSize &&
      history.has_lost_any(std::exchange(counted_, history.revision())) &&
      !KVORUM_MUTANT(kSilentCount)) {
    return fail(ErrorCode::kClusterDown,
                "slots have moved to another node; reload the slot map and ask every master again");
  }
  const auto all = partitions_of(*slots_.keyspace());
  const bool is_flush = command.op == Op::kFlush;
  if (is_flush && std::none_of(all.begin(), all.end(),
                               [&](PartitionId id) { return history.has_owned(id, loaded_); })) {
    return fail(ErrorCode::kReadOnly);
  }
  // The client's map can be older than this connection, and even than this process.
  const bool covers_all = is_flush ? !KVORUM_MUTANT(kPartialFlush) : command.op == Op::kKeys;
  std::vector<PartitionId> ids;
  std::copy_if(all.begin(), all.end(), std::back_inserter(ids),
               [&](PartitionId id) { return covers_all || history.covers(id); });
  return ids;
}

std::vector<PartitionId> SlotView::advance_scan(Command& scan) const {
  const auto& main = *slots_.keyspace();
  const auto first_cursor = [&main](PartitionId id) {
    return std::int64_t{first_slot(main, id)} << kCursorSlotShift;
  };
  const auto at = main.partition_of(Slot(static_cast<Slot::rep>(scan.number >> kCursorSlotShift)));
  if (scan.number != first_cursor(at)) {
    return {at};  // a scan finishes the partition that it has begun
  }
  const auto tag = slot_filter_of(scan);
  for (auto id = at; main.has(id); id = id.next()) {
    if ((!tag || main.partition_of(*tag) == id) &&
        (!KVORUM_MUTANT(kPartialScan) || slots_.history().covers(id))) {
      scan.number = first_cursor(id);
      return {id};
    }
  }
  return {};
}

}  // namespace kvorum::node
