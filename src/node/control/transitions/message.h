// What the leader of group 0 and the members exchange to end a transition (docs/internals/wire.md).
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "model/cluster/members.h"
#include "model/cluster/peer_command.h"

namespace kvorum::node {

enum class TransitionStep : std::uint8_t {
  kStoreTable,  // use the keyspace table, and sync it
  kReconcile,   // pull the records of the other replicas, and sync them
};

// A request for a step. Its confirmation is the same message with `is_done` set.
struct TransitionMessage {
  static constexpr PeerOp kOp = PeerOp::kTransition;
  TransitionStep step = TransitionStep::kStoreTable;
  bool is_done = false;
  PartitionId keyspace;       // its first partition, which is never reused
  std::uint64_t attempt = 0;  // random, and not 0
  std::uint64_t table = 0;    // the least version of the keyspace table
  std::vector<NodeId> nodes;  // that take part

  static void each_field(auto& self, auto& field) {
    field(self.step, self.is_done, self.keyspace);
    field.fixed(self.attempt);
    field(self.table);
    field.converted(self.nodes, join_nodes, split_nodes);
    field.require(self.step <= TransitionStep::kReconcile && self.attempt != 0);
  }
  friend bool operator==(const TransitionMessage&, const TransitionMessage&) = default;
};

// A message and the other node: its receiver or its sender.
struct TransitionEnvelope {
  NodeId node;
  TransitionMessage message;

  friend bool operator==(const TransitionEnvelope&, const TransitionEnvelope&) = default;
};

}  // namespace kvorum::node
