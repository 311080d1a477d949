#include "sim/invariants/loss.h"

#include <algorithm>

#include "base/checksum.h"

namespace kvorum::sim {

bool Loss::affects_placed(const Keyspace& keyspace) const {
  return std::ranges::any_of(placed_since,
                             [&](const auto& lost) { return keyspace.has(lost.first); });
}

PartitionId Loss::partition_of(const KeyspaceTable& table, ByteView keyspace, ByteView key) const {
  const auto* const found = table.find(keyspace);
  if (found == nullptr) {
    return {};
  }
  for (const auto& layout : found->former_layouts) {
    if (const auto id = partition_at(layout.first, layout.partitions, slot_of(key));
        placed_since.contains(id)) {
      return id;
    }
  }
  return found->partition_of(slot_of(key));
}

std::vector<HistoryRecord> Loss::weaken(std::vector<HistoryRecord> history,
                                        const Locate& locate) const {
  const auto in_doubt = [&](const HistoryRecord& record) {
    if (locate && placed_since.contains(locate(record))) {
      return Instant(Duration(record.end_ns)) >= placed_since.at(locate(record)) &&
             Instant(Duration(record.start_ns)) < recovered_at;
    }
    const auto disk = disks.find(NodeId(record.node));
    return disk != disks.end() && Instant(Duration(record.start_ns)) < disk->second &&
           Instant(Duration(record.end_ns)) >= since;
  };
  std::erase_if(history, [&](const HistoryRecord& record) {
    return in_doubt(record) && (record.op == HistoryOp::kGet || record.ended == Ended::kFailed);
  });
  for (auto& record : history) {
    if (in_doubt(record)) {
      record.ended = Ended::kUnknown;
      record.value = record.op == HistoryOp::kIncr ? std::nullopt : record.value;
    }
  }
  return history;
}

}  // namespace kvorum::sim
