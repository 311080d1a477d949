// A lane runs the commands of one connection for one partition in order, independently of the
// connection's other lanes (docs/internals/forwarding.md).
#pragma once

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <utility>

#include "node/base/session/session.h"
#include "node/features/forwarding/messages.h"

namespace kvorum::node {

class Lane;

// A command in a lane, and its result.
struct LaneCall {
  ByteView body() const { return ByteView(received).substr(0, result.body_bytes); }
  ByteView appendix() const { return ByteView(received).substr(result.body_bytes); }
  // How new the state was that it saw. A `prefix` read shows that only in its receipt.
  Index seen() const {
    return Index(std::max(result.seen_index, result.path == Path::kLocal ? result.index : 0));
  }
  bool has_valid_reply() const;

  PartitionId partition;
  NodeId host;  // that has answered; 0 in a local lane
  Bytes command;
  CallHead head;
  Lane* lane = nullptr;
  bool writes = false;
  bool blocks = false;
  bool may_pop = false;      // a confirmation is outstanding (remote_wait.h)
  bool is_resolved = false;  // a host has fixed the IDs after which a blocking read waits
  bool is_oldest = false;    // its request is the first of the connection
  bool is_direct = false;    // a local lane writes its long reply to the client
  bool is_done = false;
  bool is_unwanted = false;  // the rest of its reply is discarded
  ReplyHead result;
  Bytes received;
};

// For the request that has just finished in the session of a local or hosted lane.
ReplyHead take_result(Session& lane, PartitionId partition, const Request& request);

class Lane {
 public:
  Lane(const Lane&) = delete;
  virtual ~Lane() = default;

  // Whether the connection's lanes hold so many replies that only its oldest request may continue.
  static bool is_full(const Session& connection) {
    constexpr std::size_t kFullBytes = std::size_t{256} << 10;
    return connection.charges.lane_replies.bytes() >= kFullBytes;
  }
  bool is_idle() const { return unfinished_ == 0; }

  // These two take the open call of the connection's oldest request, which is woken when the call
  // is done. The first exempts it from is_full(), and the second is for its timeout.
  void await(LaneCall& call);
  virtual void cancel(LaneCall& call) = 0;
  // The connection has used the reply. A call must exist until then.
  virtual void finish(const LaneCall& call);
  virtual void tick() {}

 protected:
  Lane(Session& connection, PartitionId partition, std::size_t object_bytes);

  // Returns whether the lane was idle. Only then does it take the connection's session position,
  // because otherwise it knows more of its partition.
  bool enqueue(LaneCall& call);
  LaneCall& first() const;
  // Ends the first open call with this recorded reply.
  void complete(const ReplyHead& result, Bytes reply);
  // The same for a call without an effect, after a split. Its request may be routed again.
  void return_first();
  void discard_received(LaneCall& call);
  Charge& replies() const { return connection_.charges.lane_replies; }

  Session& connection_;
  PartitionId partition_;
  std::deque<LaneCall*> open_;

 private:
  virtual void resume() = 0;

  std::size_t unfinished_ = 0;
  Charge fixed_;
};

// The lanes of one type, of all connections.
template <class Type>
class LaneTable {
 public:
  explicit LaneTable(const typename Type::Deps& deps) : deps_(deps) {}
  LaneTable(const LaneTable&) = delete;  // its lanes refer to it

  // Opens it if necessary.
  Type& lane_of(Session& connection, PartitionId partition) {
    if (const Key key(connection.id, partition); last_ == lanes_.end() || last_->first != key) {
      last_ = lanes_.try_emplace(key, deps_, connection, partition).first;
    }
    return last_->second;
  }
  // Calls visit(partition, lane).
  void each(auto visit) {
    for (auto& [key, lane] : lanes_) {
      visit(key.second, lane);
    }
  }
  void on_disconnect(ConnId conn) {
    last_ = lanes_.end();
    lanes_.erase(lanes_.lower_bound({conn, PartitionId()}),
                 lanes_.lower_bound({conn.next(), PartitionId()}));
  }
  // Every 100 ms. Closes the idle lanes.
  void tick() {
    last_ = lanes_.end();
    for (auto at = lanes_.begin(); at != lanes_.end();) {
      at = at->second.is_idle() ? lanes_.erase(at) : std::next(at);
    }
    for (auto& [key, lane] : lanes_) {
      lane.tick();
    }
  }

 private:
  using Key = std::pair<ConnId, PartitionId>;
  using Table = std::map<Key, Type>;

  typename Type::Deps deps_;
  Table lanes_;
  typename Table::iterator last_ = lanes_.end();  // a client's pipelined requests come in a row
};

}  // namespace kvorum::node
