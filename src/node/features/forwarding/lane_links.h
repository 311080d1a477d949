// Carries the lanes between two nodes as byte streams with flow control
// (docs/internals/forwarding.md). Nothing is retransmitted: a missing frame breaks all their lanes.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/features/forwarding/lane_window.h"

namespace kvorum::node {

struct LaneLink;

// One end of a lane.
class LaneStream {
 public:
  // The most that one call of produce() or consume() carries.
  static constexpr std::size_t kChunkBytes = LaneWindow::kInitialBytes;

  LaneStream() = default;
  LaneStream(const LaneStream&) = delete;
  virtual ~LaneStream() { close(); }

 protected:
  NodeId peer() const;       // 0 while it is closed
  Instant heard_at() const;  // of the peer; it must be open
  // Has produce() called as soon as the windows allow.
  void request_send() {
    if (!is_due_) {
      schedule();
    }
  }
  // Lets the other end send as much again as it has sent so far.
  void release();
  // The other end gets on_broken(). `abandons`: the last reply has not reached its client.
  void close(bool abandons = false);

 private:
  friend class LaneLinks;

  // Appends at most `room` bytes. It is called again if it fills the room.
  virtual void produce(Bytes& frame, std::size_t room) = 0;
  // These two may close, reopen or destroy the stream. It is closed before on_broken().
  virtual void consume(ByteView bytes) = 0;
  virtual void on_broken(bool is_abandoned) = 0;

  void schedule();

  LaneLink* link_ = nullptr;
  std::uint64_t id_ = 0;
  std::size_t room_ = 0;
  std::size_t received_ = 0;  // and not released
  std::size_t released_ = 0;  // and not reported
  LaneWindow window_;         // for what it receives
  bool is_new_ = false;
  bool is_due_ = false;
};

// All lanes from one node, their origin, to another, their host.
struct LaneLink {
  // The origin's process, and a number that rises with each of its links.
  using Epoch = std::pair<std::uint64_t, std::uint64_t>;

  NodeId peer;
  bool is_host = false;  // this end
  Epoch epoch;
  Instant heard_at;
  std::uint64_t sent_frames = 0;
  std::uint64_t received_frames = 0;
  std::size_t unacknowledged_bytes = 0;
  std::size_t unreported_bytes = 0;
  bool is_distant = false;   // the windows of its lanes may grow
  bool needs_frame = false;  // even an empty one
  std::map<std::uint64_t, LaneStream*> streams = {};
  std::deque<std::uint64_t> due = {};
  Bytes closes = {};  // unsent chunks
};

// Must outlive its streams. A node can be its own host.
class LaneLinks {
 public:
  using Accept = std::function<LaneStream&()>;

  LaneLinks(Runtime& runtime, ClusterModule& cluster, ClientMemory& memory, Accept accept);
  LaneLinks(const LaneLinks&) = delete;

  void open(LaneStream& stream, NodeId host);
  bool empty() const { return links_.empty(); }

  bool on_query(const Query& query) { return receive(query.from, query.command); }
  void on_peer_down(NodeId peer);
  // A long transfer progresses, behind which frames may wait.
  void on_transfer(NodeId peer);
  // Every 100 ms.
  void tick();
  // Returns whether this node has sent itself a frame.
  bool drain();

 private:
  using Key = std::pair<NodeId, bool>;  // LaneLink::peer and is_host

  bool is_distant(NodeId peer) const;
  static void attach(LaneStream& stream, LaneLink& link, std::uint64_t id);
  void put_chunk(LaneStream& stream, Bytes& frame);
  Bytes next_frame(LaneLink& link);
  void send(NodeId peer, Bytes frame);
  // Returns false if the frame is malformed.
  bool receive(NodeId from, ByteView frame);
  // Null if the frame belongs to no open link, and begins none.
  LaneLink* link_for(Key key, LaneLink::Epoch epoch);
  bool receive_chunk(LaneLink& link, Reader& reader);
  void break_link(Key key);

  Runtime& runtime_;
  ClusterModule& cluster_;
  Accept accept_;
  LaneWindow::Budget window_budget_;
  std::map<Key, LaneLink> links_;
  std::map<NodeId, LaneLink::Epoch> newest_;  // of each origin; a duplicate must not reopen a link
  std::vector<Bytes> own_frames_;
  std::uint64_t last_id_ = 0;  // of links and streams
};

}  // namespace kvorum::node
