// The permanent faults of a liveness run. The nodes without one are the core: they are healthy,
// and all links between them work.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"

namespace kvorum::sim {

enum class PermanentFault : std::uint8_t { kDead, kFrozen, kStalledDisk, kFullDisk, kBrokenLink };

constexpr const char* fault_name(PermanentFault fault) {
  switch (fault) {
    case PermanentFault::kDead:
      return "dead node";
    case PermanentFault::kFrozen:
      return "frozen node";
    case PermanentFault::kStalledDisk:
      return "stalled disk";
    case PermanentFault::kFullDisk:
      return "full disk";
    case PermanentFault::kBrokenLink:
      return "broken link";
  }
  return "";
}

struct Outage {
  bool is_in_core(NodeId node) const { return !faults.contains(node); }
  std::size_t count_in_core(const std::vector<NodeId>& nodes) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(nodes, [this](NodeId node) { return is_in_core(node); }));
  }
  bool has(NodeId node, PermanentFault fault) const {
    return !is_in_core(node) && faults.at(node) == fault;
  }

  std::map<NodeId, PermanentFault> faults;
  NodeId link_end;  // the broken link's other end, which is in the core
};

}  // namespace kvorum::sim
