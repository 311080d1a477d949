// The origin's end of a lane: the commands of one connection for one partition, in order.
#pragma once

#include <deque>
#include <map>
#include <utility>

#include "node/forwarding/host_selector.h"
#include "node/forwarding/lane_links.h"
#include "node/forwarding/messages.h"
#include "node/session/session.h"

namespace kvorum::node {

class RemoteLane;

struct RemoteCall {
  ByteView body() const { return ByteView(received).substr(0, result.body_bytes); }
  ByteView appendix() const { return ByteView(received).substr(result.body_bytes); }

  PartitionId partition;
  NodeId host;  // that has answered
  Bytes command;
  CallHead head;
  RemoteLane* lane = nullptr;
  bool writes = false;
  bool blocks = false;
  bool is_done = false;
  bool is_unwanted = false;  // the rest of its reply is discarded
  ReplyHead result;
  Bytes received;
};

class RemoteLane final : public LaneStream {
 public:
  struct Deps {
    Runtime& runtime;
    const ClusterModule& cluster;
    LaneLinks& links;
    HostSelector& hosts;
  };

  RemoteLane(const Deps& deps, Session& connection, PartitionId partition);

  ~RemoteLane() override { close(awaits_elements_); }

  // The connection is woken when the call is done. The call must exist until finish().
  void submit(RemoteCall& call);
  void finish(const RemoteCall& call);
  bool is_idle() const { return unfinished_ == 0; }

  // It holds so many bytes of replies that the host has to wait for finish() or release().
  bool is_full() const { return replies_.bytes() >= kWindowBytes; }
  using LaneStream::release;

  // Fails the oldest open call, unless a host has it and so decides on its timeout.
  void withdraw();
  // Ends the wait of the only call with this recorded reply, unless it has been served already.
  void unblock(Bytes reply);
  // Looks for a better host.
  void tick();

 private:
  void produce(Bytes& frame, std::size_t room) override;
  void consume(ByteView bytes) override;
  void on_broken(bool) override;

  bool is_at_host() const { return sent_ > 0 || !unsent_command_.empty(); }
  void connect();
  void put_head(RemoteCall& call);
  // Takes the bytes that belong to the next reply. Returns false if they are malformed.
  bool receive(ByteView& bytes);
  void on_answered(RemoteCall& call);
  void discard_received(RemoteCall& call);
  // Answers the oldest open call in its host's place.
  void answer(Bytes reply);
  // Sends all open calls again, in a new stream.
  void restart();

  const Deps& deps_;
  Session& connection_;
  PartitionId partition_;
  NodeId host_;
  PartitionId seen_partition_;
  Index seen_index_;
  Duration blocked_before_{};
  std::deque<RemoteCall*> open_;
  std::size_t unfinished_ = 0;
  std::size_t sent_ = 0;  // of `open_`, completely
  Bytes unsent_head_;     // of the record that is being sent
  ByteView unsent_command_;
  bool needs_context_ = true;
  bool is_draining_ = false;      // it sends no further call, because there is a better host
  bool awaits_elements_ = false;  // its last call blocks, is sent, and is not finished

  Bytes unblock_reply_;
  bool needs_unblock_ = false;
  std::size_t received_bytes_ = 0;  // of the next reply, with its head
  Charge fixed_;
  Charge replies_;
};

// The remote lanes of all connections.
class RemoteLanes {
 public:
  explicit RemoteLanes(const RemoteLane::Deps& deps) : deps_(deps) {}
  RemoteLanes(const RemoteLanes&) = delete;  // its lanes refer to it

  // Opens it if necessary.
  RemoteLane& lane_of(Session& connection, PartitionId partition);
  void on_disconnect(ConnId conn);
  // Every 100 ms. Closes the idle lanes.
  void tick();

 private:
  using Table = std::map<std::pair<ConnId, PartitionId>, RemoteLane>;

  RemoteLane::Deps deps_;
  Table lanes_;
  Table::iterator last_ = lanes_.end();  // a client's pipelined requests come in a row
};

}  // namespace kvorum::node
