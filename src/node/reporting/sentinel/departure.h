// The first phase of an orderly stop, during which the node still serves: another node becomes the
// primary, and clients that sent CLIENT MAINT_NOTIFICATIONS are told to move, unless they would
// lose state by it. Clients keep the address in MOVING forever, so only the setting
// maint_notifications lets the node send one.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/cluster/settings.h"
#include "node/base/runtime.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/sentinel/primary.h"

namespace kvorum::node {

class Departure {
 public:
  static constexpr Duration kHandoverTimeout = 1s;
  static constexpr Duration kMovingTimeout = 3s;

  Departure(Runtime& runtime, Sessions& sessions, Pipeline& pipeline, const Membership& membership,
            const NodeMonitor& monitor, const Primary& primary)
      : runtime_(runtime),
        sessions_(sessions),
        pipeline_(pipeline),
        membership_(membership),
        monitor_(monitor),
        primary_(primary) {}

  // maint_notifications. Its value `default` stands for each node's own option.
  Settings::Definition setting();
  // CLIENT MAINT_NOTIFICATIONS
  void configure(Session& session, Args args, ReplyWriter& reply);
  void on_disconnect(ConnId conn) {
    listeners_.erase(conn);
    notified_.erase(conn);
  }

  // advance() calls `done` at the end of the phase.
  void begin(std::function<void()> done);
  void advance();
  bool has_begun() const { return phase_ != Phase::kServing; }
  bool in_progress() const { return has_begun() && phase_ != Phase::kDone; }

 private:
  enum class Phase : std::uint8_t { kServing, kHandover, kMoving, kDone };

  // A connection that has asked for notifications. Clients do that at the end of their handshake.
  struct Listener {
    bool wants_endpoint = true;
    // What the client's options chose, and would choose again on a new connection.
    KeyspaceId keyspace;
    std::string user;
  };

  bool sends_addresses() const {
    return cluster_setting_.value_or(runtime_.options().maint_notifications);
  }
  static bool would_lose_state(const Session& session, const Listener& listener);
  void forget_redirect_targets();
  // Leaves the listeners whose state is not settled yet.
  void notify_listeners(NodeId target);
  void notify(Session& session, const Listener& listener, NodeId target);

  Runtime& runtime_;
  Sessions& sessions_;
  Pipeline& pipeline_;
  const Membership& membership_;
  const NodeMonitor& monitor_;
  const Primary& primary_;
  std::optional<bool> cluster_setting_;
  std::map<ConnId, Listener> listeners_;  // not notified yet
  std::set<ConnId> notified_;
  WallMs sequence_;
  Phase phase_ = Phase::kServing;
  Instant deadline_;
  std::function<void()> done_;
};

}  // namespace kvorum::node
