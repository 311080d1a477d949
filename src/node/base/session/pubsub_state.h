// The part of a session that pubsub/ maintains.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "base/time.h"
#include "model/entry.h"
#include "model/levels/receipt.h"
#include "node/base/options.h"

namespace kvorum::node {

struct Session;

// Where a host has run one call of a forwarded request, from its receipt.
struct ReplyPosition {
  PartitionId partition = {};
  Index index = {};
  LogPosition logged_at = {};
  Path path = Path::kNone;  // the call has failed
};

// Keeps the forwarded replies of a tracking client behind the invalidations that precede them.
class ReplyGate {
 public:
  virtual ~ReplyGate() = default;
  // Whether the session's first request may reply. If not, the connection is woken later.
  virtual bool admits(Session& session, std::span<const ReplyPosition> positions) = 0;
};

// The options of CLIENT TRACKING.
struct TrackingMode {
  bool on = false;
  bool broadcast = false;
  bool opt_in = false;
  bool opt_out = false;
  bool no_loop = false;
  bool broken_redirect = false;
  bool caching_next = false;  // CLIENT CACHING applies to the next command
  bool caching = false;       // ... to the one being dispatched
  ConnId redirect;
  ReplyGate* gate = nullptr;

  std::int64_t reported_redirect() const {
    return on ? static_cast<std::int64_t>(redirect.value()) : -1;
  }
};

struct PubSubState {
  std::array<std::uint32_t, 3> subscriptions{};  // channels, patterns, shard channels
  TrackingMode tracking;
  std::optional<PartitionId> published_in;  // the log that may have its last message
  std::uint64_t awaited_subscription = 0;   // by its last SubscriptionBarrier
  // The number of the last form of SUBSCRIBE or UNSUBSCRIBE that has arrived. It wraps, and skips
  // 0.
  std::uint16_t last_change = 0;
  Instant caught_up_as_of = Instant::min();  // when the last completed rounds of one began

  bool is_subscribed() const {
    return (subscriptions[0] | subscriptions[1] | subscriptions[2]) != 0;
  }
};

}  // namespace kvorum::node
