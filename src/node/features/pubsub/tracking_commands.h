// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. They take effect when they are dispatched,
// so they do not interrupt a pipeline. Only the first tracking clients of a node wait for relays.
#pragma once

#include "node/base/cluster/keyspaces.h"
#include "node/base/session/request.h"
#include "node/base/session/sessions.h"
#include "node/features/pubsub/remote_tracking.h"
#include "node/features/pubsub/tracking.h"

namespace kvorum::node {

class TrackingCommands {
 public:
  static constexpr std::size_t kMaxPrefixes = 1024;  // per connection

  TrackingCommands(Sessions& sessions, const Keyspaces& keyspaces, Tracking& tracking,
                   RemoteTracking& remote)
      : sessions_(sessions), keyspaces_(keyspaces), tracking_(tracking), remote_(remote) {}

  // Returns the request that writes the reply, or null for other subcommands of CLIENT.
  Result<RequestPtr> run(Session& session, Args args);
  // Fails if the session's keyspace cannot be tracked.
  Result<void> check_keyspace(const Session& session) const;

 private:
  struct Settings {
    TrackingMode mode;
    std::vector<ByteView> prefixes;
  };

  Result<Settings> parse_options(Args options) const;
  Result<void> check_prefixes(const Session& session, const std::vector<ByteView>& prefixes) const;
  Result<void> configure(Session& session, Args args);
  void describe(const Session& session, ReplyWriter& reply) const;

  Sessions& sessions_;
  const Keyspaces& keyspaces_;
  Tracking& tracking_;
  RemoteTracking& remote_;
};

}  // namespace kvorum::node
