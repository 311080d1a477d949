// Lets code outside a node watch its messages and state. An observer must not change the node.
#pragma once

#include "dynamo/message.h"
#include "model/forward.h"
#include "node/output.h"
#include "raft/message.h"

namespace kvorum::node {

class Node;

class Observer {
 public:
  virtual ~Observer() = default;

  virtual void on_start() = 0;
  virtual void on_link(NodeId peer, bool up) = 0;  // the outgoing link
  virtual void on_receive(PartitionId partition, const raft::Message& message) = 0;
  virtual void on_receive(const Forward& forward) = 0;
  virtual void on_receive(const dynamo::Message& message) = 0;
  // At the end of an event-loop iteration, before its messages and replies leave the node.
  virtual void on_drain(const Node& node, const Output& out) = 0;
};

}  // namespace kvorum::node
