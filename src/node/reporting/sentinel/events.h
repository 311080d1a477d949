// Subscriptions on the Sentinel port, and the events that they receive.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "commands/arguments.h"
#include "node/base/cluster/membership.h"
#include "node/base/runtime.h"
#include "node/base/session/sessions.h"
#include "node/reporting/sentinel/client_view.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/sentinel/primary.h"

namespace kvorum::node {

class SentinelEvents {
 public:
  static constexpr std::size_t kMaxSubscriptions = 128;  // per connection
  static constexpr std::size_t kMaxNameBytes = 256;

  SentinelEvents(Runtime& runtime, Sessions& sessions, const Membership& membership,
                 const NodeMonitor& monitor, const Primary& primary)
      : runtime_(runtime),
        sessions_(sessions),
        membership_(membership),
        monitor_(monitor),
        primary_(primary) {}

  void subscribe(ConnId conn, bool patterns, Args names);
  void unsubscribe(ConnId conn, bool patterns, Args names);
  bool is_subscriber(ConnId conn) const { return subscribers_.contains(conn); }
  void on_disconnect(ConnId conn) {
    subscribers_.erase(conn);
    charges_.erase(conn);
  }

  // Publishes what has changed since the last call.
  void announce_changes();

 private:
  struct Subscriber {
    std::set<Bytes> channels;
    std::set<Bytes> patterns;
    Instant since;
    std::size_t count() const { return channels.size() + patterns.size(); }
  };
  struct Switch {
    NodeId from;
    Instant at;
  };
  struct Announced {
    bool down = false;
    AnnouncedAddress address;
  };
  // The addresses in a message depend on the subscriber.
  using EventText = std::function<std::string(const ClientView&)>;

  void update_charge(ConnId conn);
  void confirm(ConnId conn, ByteView action, std::optional<ByteView> name, std::size_t count);
  void publish(ByteView channel, const EventText& text, Instant happened = Instant::max());
  void announce_switches();
  void announce_others();
  void begin_switch(const Bytes& name, NodeId from);
  void announce_node(NodeId node);
  // Sentinel's notation for an instance in an event.
  EventText instance(NodeId node) const;
  static EventText instance(NodeId node, ByteView name, NodeId primary);

  Runtime& runtime_;
  Sessions& sessions_;
  const Membership& membership_;
  const NodeMonitor& monitor_;
  const Primary& primary_;
  std::map<ConnId, Subscriber> subscribers_;
  std::map<ConnId, Charge> charges_;  // of the subscribers
  NodeId announced_primary_;
  Primary::ByName announced_others_;
  std::map<Bytes, Switch> pending_switches_;  // by master name
  std::map<NodeId, Announced> announced_;
};

// The 40 hex digits that identify a node to Sentinel clients.
std::string sentinel_id(ClusterId cluster, NodeId node);

}  // namespace kvorum::node
