// A cluster client's view of which node owns each slot.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "base/checksum.h"
#include "base/error.h"
#include "base/ids.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

struct SlotMap {
  // Parses the reply to CLUSTER SLOTS. Fails unless each slot has one owner, and each node one
  // role.
  static Result<SlotMap> parse(const wire::Reply& reply, std::int64_t nodes);

  NodeId owner(Slot slot) const { return ranges.lower_bound(slot.value())->second; }
  NodeId master_of(NodeId node) const { return replicas.contains(node) ? replicas.at(node) : node; }

  std::map<std::int64_t, NodeId> ranges;  // by their last slot
  std::set<NodeId> masters;
  std::map<NodeId, NodeId> replicas;  // with their masters
};

// The node in "MOVED slot host:port". Empty if the error names no node.
std::optional<NodeId> redirect_target(ByteView error, std::int64_t nodes);
// Also empty if it names another slot.
std::optional<NodeId> redirect_target(ByteView error, Slot slot, std::int64_t nodes);

}  // namespace kvorum::sim
