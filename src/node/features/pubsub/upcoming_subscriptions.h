// The subscriptions that this node has parsed, but has not confirmed yet. Some clients subscribe
// without awaiting the confirmation, and then read a key on another connection. They need the
// message of every write that this read did not see. So a subscription is announced to the peers
// when it arrives, and holds the matching messages until its turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/features/pubsub/subscription_start.h"
#include "node/features/pubsub/topics.h"

namespace kvorum::node {

class UpcomingSubscriptions;

struct MessageOrigin {
  bool is_own = false;    // from this node's partitions or clients
  ConnId publisher = {};  // if it is a connection of this node
  // The log entry, if this node's replica has produced the message.
  PartitionId partition = {};
  Index index = {};
};

// Owned by the command's Pending, so that it ends with the command, also if that is refused.
struct UpcomingSubscription {
  // The user, the client's host, and a number that rises with each subscription.
  using Key = std::tuple<Bytes, Bytes, std::uint64_t>;
  struct Message {
    TopicKind kind = TopicKind::kChannel;
    Bytes channel;
    Bytes payload;
    bool is_own = false;
  };
  struct Held {
    const Bytes* name = nullptr;  // one of `names`
    std::shared_ptr<const Message> message;
  };

  UpcomingSubscription(Session& its_session, TopicKind its_kind,
                       std::shared_ptr<SubscriptionStart> its_start)
      : session(its_session), kind(its_kind), start(std::move(its_start)) {}
  UpcomingSubscription(const UpcomingSubscription&) = delete;
  UpcomingSubscription& operator=(const UpcomingSubscription&) = delete;
  ~UpcomingSubscription();

  std::uint64_t number() const { return std::get<2>(key); }
  // Whether its client could notice a lost message. Until then, it simply begins later.
  bool has_begun() const { return precedes_read || has_messages; }

  Session& session;
  TopicKind kind;
  std::shared_ptr<SubscriptionStart> start;
  UpcomingSubscriptions* owner = nullptr;  // null once it is abandoned
  Key key;
  std::set<Bytes> names;  // empty once it has taken effect
  std::vector<Held> held;
  Charge names_charge{*session.account, MemoryKind::kRequests};
  Charge held_charge{*session.account, MemoryKind::kOutput};
  std::uint64_t ticket = 0;     // of the relay, for its announcement
  std::uint64_t incidents = 0;  // Relay::incidents() at its arrival
  bool precedes_read = false;
  bool has_messages = false;
};

class UpcomingSubscriptions {
 public:
  // For all names, but at most an eighth of the client memory, because the peers cannot refuse
  // them. Beyond it, a subscription begins in its turn.
  static constexpr std::size_t kMaxNameBytes = std::size_t{16} << 20;
  // For the messages of one command. Beyond it, the client is disconnected.
  static constexpr std::size_t kMaxHeldBytes = std::size_t{32} << 20;

  using Table = TopicTable<std::map<std::uint64_t, UpcomingSubscription*>>;  // by number
  using OnChange = std::function<void(TopicKind, ByteView name, bool added)>;
  using IsSubscribed = std::function<bool(ConnId, TopicKind, ByteView name)>;
  using Visit = std::function<void(UpcomingSubscription&)>;

  UpcomingSubscriptions(OnChange on_change, IsSubscribed is_subscribed)
      : on_change_(std::move(on_change)), is_subscribed_(std::move(is_subscribed)) {}
  UpcomingSubscriptions(const UpcomingSubscriptions&) = delete;
  UpcomingSubscriptions& operator=(const UpcomingSubscriptions&) = delete;
  ~UpcomingSubscriptions();

  bool empty() const { return all_.empty(); }
  // Of those that have not taken effect.
  const Table& table() const { return table_; }
  void each(const Visit& visit) const;

  // Starts its ReadIndex rounds, unless its connection has done so in this event-loop iteration.
  // Returns null if there is no room for the names.
  std::shared_ptr<UpcomingSubscription> add(Session& session, TopicKind kind, Args names,
                                            Partitions& partitions, const Runtime& runtime);
  // Returns the connections that have exceeded kMaxHeldBytes.
  std::set<ConnId> hold(const Publication& message, const MessageOrigin& origin);
  // It has taken effect, and its held messages have been delivered.
  void stop_holding(UpcomingSubscription& upcoming);
  void abandon(UpcomingSubscription& upcoming);

  // The last one from the session's user and host, up to that number, or null.
  UpcomingSubscription* last_of_client(const Session& session,
                                       std::uint64_t through = UINT64_MAX) const;
  // A read of the session starts behind those up to that number.
  void on_read(const Session& session, std::uint64_t through);

 private:
  struct LastStart {
    ConnId conn;
    std::uint64_t iteration = 0;
    std::weak_ptr<SubscriptionStart> start;
  };

  std::shared_ptr<SubscriptionStart> start_for(ConnId conn, Partitions& partitions,
                                               const Runtime& runtime);
  void erase_names(UpcomingSubscription& upcoming);

  OnChange on_change_;
  IsSubscribed is_subscribed_;
  std::map<UpcomingSubscription::Key, UpcomingSubscription*> all_;
  Table table_;
  std::size_t name_bytes_ = 0;
  std::uint64_t last_number_ = 0;
  LastStart last_start_;
};

}  // namespace kvorum::node
