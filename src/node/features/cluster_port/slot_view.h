// How old one connection's slot map may be, and what its commands without keys therefore cover
// (docs/internals/cluster-port.md, Outdated maps).
#pragma once

#include <vector>

#include "model/command.h"
#include "node/features/cluster_port/slot_map.h"

namespace kvorum::node {

class SlotView {
 public:
  using Revision = SlotHistory::Revision;

  explicit SlotView(const SlotMap& slots) : slots_(slots), loaded_(slots.history().revision()) {}

  void on_map_loaded() { loaded_ = counted_ = slots_.history().revision(); }
  // For a command that clients send to every master. SCAN gets at most one partition, and its
  // cursor is moved there.
  Result<std::vector<PartitionId>> partitions_for(Command& command);

 private:
  std::vector<PartitionId> advance_scan(Command& scan) const;

  const SlotMap& slots_;
  Revision loaded_;             // when it connected, or last read the map
  Revision counted_ = loaded_;  // the same, or its last DBSIZE
};

}  // namespace kvorum::node
