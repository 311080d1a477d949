// The reply to CLUSTER NODES, and the rules for its changes.
#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/checksum.h"
#include "base/error.h"
#include "base/ids.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::sim {

struct NodeTable {
  struct Row {
    bool has_failed = false;
    NodeId master;  // 0 for a master
    std::uint64_t epoch = 0;
    std::bitset<kSlotCount> slots;
  };

  // Fails unless each node has one line, and each slot one owner.
  static Result<NodeTable> parse(ByteView text);

  bool owns(NodeId node, Slot slot) const;
  bool covers(NodeId node, Slot slot) const;  // as its master, or as a replica of that
  bool has_gained_slots(NodeId node, const NodeTable& earlier) const;
  // Why this table may not follow `earlier` on one connection; empty if it may.
  std::string check_change(const NodeTable& earlier, const std::set<NodeId>& may_vanish) const;

  std::map<NodeId, Row> rows;
};

}  // namespace kvorum::sim
