// Lets code outside a node watch its messages and state. An observer must not change the node.
#pragma once

#include <memory>
#include <span>

#include "base/bytes.h"
#include "dynamo/message.h"
#include "model/cluster/forward.h"
#include "node/base/output.h"
#include "node/base/request_trace.h"
#include "raft/message.h"

namespace kvorum::node {

class KeyObserver;
class Metadata;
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

  // Before on_start(). The result, unless it is null, hears of the writes to ordered partitions.
  virtual KeyObserver* attach(const Node&, const Metadata&) { return nullptr; }
  // Before a client's request is parsed. The result, unless it is null, hears of its reply.
  virtual std::unique_ptr<RequestTrace> on_request(const Session&, std::span<const ByteView>) {
    return nullptr;
  }
};

}  // namespace kvorum::node
