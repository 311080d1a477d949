// Zones as names for sets of nodes, in faults, scenarios and `kvorum cluster`.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "model/cluster/fault.h"

namespace kvorum {

using NodeZones = std::map<NodeId, std::string>;  // an empty name: the node has no zone

// Each zone needs a node, and a name that cannot be mistaken for a node.
Result<void> check_zone_list(std::span<const std::string> names, std::size_t nodes);
// Assigns the zones to the nodes from 1 in turn.
NodeZones assign_zones(std::span<const std::string> names, std::size_t nodes);
// In the order of their first nodes.
std::vector<std::string> zone_names(const NodeZones& zones);
// Ascending, and never empty. The error lists the known zones.
Result<std::vector<NodeId>> nodes_in_zone(const NodeZones& zones, ByteView name);

struct ExpandedFault {
  std::vector<FaultCommand> commands;  // at least one; they differ only in their nodes
  bool names_zone = false;
};

// Like parse_fault(), but a zone may stand for a node. Such a command becomes one command per link
// or node, which nodes of earlier releases understand too. `zones` has all members.
Result<ExpandedFault> expand_fault(std::span<const ByteView> args, const NodeZones& zones,
                                   ByteView error_prefix = "KV.FAULT: ");

}  // namespace kvorum
