// How old one connection's slot map may be, and what its commands without keys therefore cover
// (docs/internals/cluster-port.md, Outdated maps).
#pragma once

#include <optional>
#include <vector>

#include "model/command.h"
#include "node/slots/slot_map.h"

namespace kvorum::node {

class SlotView {
 public:
  using Revision = SlotHistory::Revision;

  // `last_scan` is shared by the node's connections, because a pool may continue a scan on any.
  SlotView(const SlotMap& slots, std::optional<Revision>& last_scan)
      : slots_(slots), last_scan_(last_scan), loaded_(slots.history().revision()) {}

  void on_map_loaded() { loaded_ = counted_ = slots_.history().revision(); }
  // For a command that clients send to every master. SCAN gets at most one partition, and its
  // cursor is moved there.
  Result<std::vector<PartitionId>> partitions_for(Command& command);

 private:
  std::vector<PartitionId> advance_scan(Command& scan);

  const SlotMap& slots_;
  std::optional<Revision>& last_scan_;
  Revision loaded_;               // when it connected, or last read the map
  Revision counted_ = loaded_;    // the same, or its last KEYS or DBSIZE
  std::optional<Revision> scan_;  // `loaded_` at the start of its last scan
};

}  // namespace kvorum::node
