// The subscriptions of this node's clients, and the delivery of messages to them.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/features/cluster_port/slot_map.h"
#include "node/features/pubsub/topics.h"
#include "node/features/pubsub/upcoming_subscriptions.h"

namespace kvorum::node {

class Subscriptions {
 public:
  // For all names on one node, so that they fit into one frame to a peer.
  static constexpr std::size_t kMaxNameBytes = std::size_t{32} << 20;
  static constexpr std::size_t kNameOverheadBytes = 32;
  // Output that one subscriber may leave unread.
  static constexpr std::size_t kMaxUnreadBytes = std::size_t{32} << 20;

  using Table = TopicTable<std::vector<Session*>>;
  using OnChange = std::function<void(TopicKind, ByteView name, std::size_t count, bool added)>;

  Subscriptions(Runtime& runtime, Sessions& sessions, Pipeline& pipeline, const Metadata& metadata,
                const SlotMap& slots)
      : runtime_(runtime),
        sessions_(sessions),
        pipeline_(pipeline),
        metadata_(metadata),
        slots_(slots) {}
  void on_change(OnChange callback) { on_change_ = std::move(callback); }

  const Table& table() const { return table_; }
  UpcomingSubscriptions& upcoming() { return upcoming_; }
  std::size_t clients() const { return subscribers_.size(); }
  std::uint64_t disconnections() const { return disconnections_; }
  std::vector<Bytes> names_of(const Session& session, TopicKind kind) const;
  bool has(ConnId conn, TopicKind kind, ByteView name) const;
  std::size_t count(const Publication& message) const;

  // These three include the upcoming subscriptions.
  bool empty() const { return subscribers_.empty() && upcoming_.empty(); }
  bool wants(const Publication& message) const;
  // Reports what the peers are told about each name.
  void each_count(const std::function<void(TopicKind, ByteView name, std::size_t)>& visit) const;

  static bool is_authorized(const Session& session, TopicKind kind, ByteView name);
  Result<void> check_room(const Session& session, TopicKind kind,
                          const std::vector<Bytes>& names) const;
  void add(Session& session, TopicKind kind, const Bytes& name);
  // The client has been told that it is subscribed, so it expects every later message.
  void confirm(const Session& session);
  void remove(Session& session, TopicKind kind, const Bytes& name);
  void remove_all(Session& session);
  // The connections of the Cluster port that have added a shard channel since the last call.
  std::set<ConnId> take_new_shard_subscribers() {
    return std::exchange(new_shard_subscribers_, {});
  }

  // Returns the number of deliveries. A keyspace notification reaches only its database's users.
  // Cluster clients subscribe at every master, so they get it only if it `is_own`: from this node's
  // partitions or clients.
  std::size_t deliver(const Publication& message, bool is_own);
  // Keeps the message for the upcoming subscriptions.
  void hold(const Publication& message, MessageOrigin origin);
  std::size_t hold_and_deliver(const Publication& message, const MessageOrigin& origin) {
    hold(message, origin);
    return deliver(message, origin.is_own);
  }
  // After add() for each of its names.
  void deliver_held(UpcomingSubscription& upcoming);

  // Disconnects the subscribers that are confirmed or have begun, because they may have missed
  // messages.
  void disconnect_all(ByteView reason);
  // The same for those that subscribe to one of these messages.
  void disconnect_receivers(std::span<const Publication> messages, ByteView reason);
  void disconnect(const std::set<ConnId>& conns, ByteView reason);
  void disconnect_unauthorized();
  void disconnect_slow();

 private:
  struct Subscriber {
    Session* session = nullptr;
    std::array<std::set<Bytes>, kTopicKinds.size()> names;
    bool confirmed = false;
    Charge charge;
  };

  // The upcoming subscriptions count as one subscriber if the name has no other.
  std::size_t announced_count(TopicKind kind, ByteView name) const;
  void on_upcoming_change(TopicKind kind, ByteView name, bool added);
  std::size_t deliver_to(const std::vector<Session*>& subscribers, TopicKind kind, ByteView name,
                         const Publication& message, bool is_own);
  // The connections that expect every message.
  std::set<ConnId> expecting() const;
  void disconnect_if(ByteView reason, const std::function<bool(const Subscriber&)>& matches);

  Runtime& runtime_;
  Sessions& sessions_;
  Pipeline& pipeline_;
  const Metadata& metadata_;
  const SlotMap& slots_;
  OnChange on_change_;
  Table table_;
  Charge table_charge_{sessions_.memory().shared(), MemoryKind::kSubscriptions};
  std::map<ConnId, Subscriber> subscribers_;
  UpcomingSubscriptions upcoming_{std::bind_front(&Subscriptions::on_upcoming_change, this),
                                  std::bind_front(&Subscriptions::has, this)};
  std::set<ConnId> new_shard_subscribers_;
  std::size_t name_bytes_ = 0;
  std::uint64_t disconnections_ = 0;
};

}  // namespace kvorum::node
