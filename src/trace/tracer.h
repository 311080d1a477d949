// Records one node's events for the message diagram of `kvorum run`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/base/observer.h"
#include "trace/describe.h"
#include "trace/event.h"
#include "trace/state_watch.h"

namespace kvorum::trace {

// Where the encoded events of one node go, and the clock that all nodes share.
class Sink {
 public:
  virtual ~Sink() = default;
  virtual std::int64_t now_ns() = 0;
  // The bytes stored. The reader may empty the sink, which starts a new trace.
  virtual std::size_t size() = 0;
  virtual void append(ByteView bytes) = 0;
};

// Messages are recorded until the sink holds this much, and state changes until twice as much.
inline constexpr std::size_t kMaxMessageBytes = std::size_t{4} << 20;

class Tracer final : public node::Observer {
 public:
  // Messages about other keyspaces than `keyspace` are background.
  Tracer(NodeId self, Keyspace keyspace, Sink& sink,
         std::size_t max_message_bytes = kMaxMessageBytes);

  void on_start() override;
  void on_link(NodeId peer, bool up) override;
  void on_receive(PartitionId partition, const raft::Message& message) override;
  void on_receive(const Forward& forward) override;
  void on_receive(const dynamo::Message& message) override;
  void on_drain(const node::Node& node, const node::Output& out) override;

 private:
  // The event of the message whose frame is in frame_.
  Event& add_message(Kind kind, NodeId peer, PartitionId partition);
  void add_sends(const node::Output& out);
  void add_mark(Kind kind);

  const NodeId self_;
  const Keyspace keyspace_;
  Sink& sink_;
  const std::size_t max_message_bytes_;
  StateWatch watch_;
  bool started_ = true;     // since the last iteration
  std::size_t stored_ = 0;  // in the sink after the last iteration
  bool records_messages_ = true;
  bool records_state_ = true;
  std::set<NodeId> links_;  // that are up
  std::map<std::pair<PartitionId, NodeId>, Announced> announced_;
  std::vector<Event> events_;  // of this iteration
  Bytes frame_;
};

}  // namespace kvorum::trace
