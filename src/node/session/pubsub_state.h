// The part of a session that pubsub/ maintains.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "node/options.h"

namespace kvorum::node {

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

  std::int64_t reported_redirect() const {
    return on ? static_cast<std::int64_t>(redirect.value()) : -1;
  }
};

struct PubSubState {
  std::array<std::uint32_t, 3> subscriptions{};  // channels, patterns, shard channels
  TrackingMode tracking;
  std::optional<PartitionId> published_in;  // by its last transaction or script, possibly

  bool is_subscribed() const {
    return (subscriptions[0] | subscriptions[1] | subscriptions[2]) != 0;
  }
};

}  // namespace kvorum::node
