// The open sessions of a node, and the way to their clients.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/check.h"
#include "model/levels/level.h"
#include "model/levels/receipt.h"
#include "model/reply.h"
#include "node/base/options.h"
#include "node/base/runtime.h"
#include "node/base/session/connections.h"
#include "node/base/session/session.h"

namespace kvorum::node {

class Sessions {
 public:
  Sessions(Runtime& runtime, Connections& connections)
      : runtime_(runtime), connections_(connections) {}

  Session& open(ConnId conn, ByteView address, Door door, Instant now);
  void close(Session& session);
  // A lane shares its connection's account. Only find() and at() return lanes.
  Session& open_lane(const Session& connection, LaneOutlet& outlet);
  void close_lane(const Session& lane);
  // A hosted lane has its own account, and ends with close().
  Session& open_hosted(HostedOutlet& outlet);
  // For a connection or a hosted lane.
  void cut(const Session& session) const {
    session.hosted != nullptr ? session.hosted->cut() : connections_.cut(session.id);
  }

  Session* find(ConnId conn) const {
    return last_found_ != nullptr && last_found_->id == conn ? last_found_ : look_up(conn);
  }
  Session& at(ConnId conn) const {
    auto* session = find(conn);
    CHECK(session != nullptr, "a connection that was never announced");
    return *session;
  }
  // Iteration is in hash order. Use select() where the order has an effect.
  auto begin() const { return all_.begin(); }
  auto end() const { return all_.end(); }
  // The matching sessions, ordered by id.
  std::vector<Session*> select(const std::function<bool(const Session&)>& matches) const;
  std::vector<Session*> select_with_hosted(
      const std::function<bool(const Session&)>& matches) const;
  // The same with all lanes, which come first.
  std::vector<Session*> select_with_lanes(const std::function<bool(const Session&)>& matches) const;
  bool idle() const;
  // Call it when a request enters the session's empty queue.
  void on_queued(const Session& session) { queued_.insert(session.id); }
  // The connections that are is_listening(). Idle ones add nothing to its cost.
  std::size_t count_listening() const;

  Connections& connections() const { return connections_; }
  BlockPool& pool() { return pool_; }
  ClientMemory& memory() const { return connections_.memory(); }
  ReplyWriter& reply(const Session& session) const {
    return session.has_filters ? filtered_reply(session) : connections_.reply(session.id);
  }
  // Whether the client has pipelined more behind the request that is being dispatched.
  bool has_more_input(const Session& session) const {
    return session.lane == nullptr && connections_.has_more_input(session.id);
  }
  // Whether the client has read enough for the next reply to be written.
  bool has_room(Session& session);
  // Whether a reply of this size fits into client memory. If not, the session is woken when it
  // does.
  bool has_memory(const Session& session, std::size_t reply_bytes) const {
    return !memory().is_half_full() ||
           (session.lane != nullptr ? session.lane->has_memory(reply_bytes)
                                    : connections_.has_memory(session.id, reply_bytes));
  }
  void reply_receipt(Receipt receipt, ReplyWriter& reply) const;
  // The source of Marks::token_id.
  void set_token_id(std::function<ClusterId()> source) { token_id_ = std::move(source); }

  // Before the reply to a write. A lane passes it on to its connection with that reply.
  void note_taken(Session& session, const kv::Taken& taken) const {
    if (taken.has_popped || taken.has_removed) {
      session.lane != nullptr ? void(session.jobs.taken = taken) : on_taken_(session, taken);
    }
  }
  using OnTaken = std::function<void(Session&, const kv::Taken&)>;
  void on_taken(OnTaken listener) { on_taken_ = std::move(listener); }

  // Pauses reading from all clients while too many bytes of writes wait to be applied.
  void throttle(std::size_t waiting_bytes);
  bool is_throttled() const { return paused_; }

 private:
  std::unique_ptr<Session> make_session(ConnId id, AccountPtr account, MemoryKind fixed_kind);
  Session* look_up(ConnId conn) const;
  ReplyWriter& filtered_reply(const Session& session) const;

  Runtime& runtime_;
  Connections& connections_;
  BlockPool pool_;  // outlives the sessions and their requests
  boost::unordered_flat_map<ConnId, std::unique_ptr<Session>> all_;
  boost::unordered_flat_map<ConnId, std::unique_ptr<Session>> lanes_;
  std::map<ConnId, Session*> hosted_;  // among the lanes
  // Includes every session that has a request. count_listening() removes the others.
  mutable boost::unordered_flat_set<ConnId> queued_;
  ConnId last_lane_{kLaneBit};
  mutable Session* last_found_ = nullptr;  // a client's pipelined requests come in a row
  OnTaken on_taken_ = [](Session&, const kv::Taken&) {};
  std::function<ClusterId()> token_id_ = [] { return ClusterId(); };
  bool paused_ = false;
};

}  // namespace kvorum::node
