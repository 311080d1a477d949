// What pub/sub and tracking add to the dispatch of a command.
#pragma once

#include "node/base/session/pipeline.h"
#include "node/features/pubsub/cluster_subscribers.h"
#include "node/features/pubsub/requests.h"
#include "node/features/pubsub/tracking.h"
#include "node/features/pubsub/tracking_commands.h"

namespace kvorum::node {

class PubSubHooks {
 public:
  struct Deps {
    const PubSubDeps& requests;
    Pipeline& pipeline;
    const ClusterSubscribers& subscribers;
    Tracking& tracking;
    RemoteTracking& remote_tracking;
    TrackingCommands& tracking_commands;
  };

  explicit PubSubHooks(const Deps& deps) : deps_(deps) {}

  static bool intercepts_all(const Session& session) {
    return session.pubsub.tracking.on || session.pubsub.is_subscribed();
  }
  static bool intercepts(const Session& session, const Parsed& parsed) {
    return parsed.spec->has(cmd::kPubSub) || parsed.handler == Handler::kClient ||
           intercepts_all(session);
  }
  // Returns the command's request, or null if it takes the ordinary path. `wrapped`: it has a
  // prefix such as KV.AT.
  Result<RequestPtr> intercept(Session& session, const Parsed& parsed, Args args, bool wrapped);

  // For a PUBLISH that is about to be queued as `plain`. Returns the partition whose log takes it
  // instead, as in a transaction, so that it does not interrupt a pipeline to that partition.
  std::optional<PartitionId> choose_log(Session& session, PublishRequest& plain) const;

  // If the command subscribes, it holds the matching messages from now on.
  void on_parsed(Session& session, Args args, Pending& pending);
  // The same after a setting ahead of it, such as AUTH, which may have permitted its channels.
  void on_deferred_again(Session& session, Pending& pending);

  bool prepares(const Session& session, const Command& command) const {
    return session.pubsub.tracking.on || deps_.requests.logged.reports_misses() ||
           may_publish(command) || follows_subscription(session, command);
  }
  // For a data command, before it is queued.
  Result<void> prepare(Session& session, const Command& command, Request& request);
  // The request that has to be queued ahead of it, or null.
  RequestPtr barrier_for(Session& session, const Request& request);
  // The part of prepare() which the host of a forwarded command repeats, to report its key misses.
  void note_reads(const Session& session, const Command& command, Request& request) const;
  // For a request with `reads`, after its reply.
  void on_replied(const Session& session, const Request& request);

 private:
  bool follows_subscription(const Session& session, const Command& command) const {
    const auto& upcoming = deps_.requests.local.upcoming();
    return !upcoming.empty() && !is_write(command.op) &&
           upcoming.last_of_client(session) != nullptr;
  }
  static bool may_publish(const Command& command) {
    return command.op == Op::kCall
               ? (cmd::spec_of(command).flags & (cmd::kRunsScript | cmd::kPubSub)) != 0
               : is_once(command.op) || (is_transaction(command.op) && is_write(command.op));
  }

  Deps deps_;
};

}  // namespace kvorum::node
