// The pub/sub requests that wait for other nodes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "node/base/session/request.h"
#include "node/features/pubsub/logged_messages.h"
#include "node/features/pubsub/relay.h"
#include "node/features/pubsub/subscription_start.h"
#include "node/features/pubsub/subscriptions.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

struct SubscribeForm {
  Handler handler;
  TopicKind kind;
  bool subscribes;
};
inline constexpr SubscribeForm kSubscribeForms[] = {
    {Handler::kSubscribe, TopicKind::kChannel, true},
    {Handler::kUnsubscribe, TopicKind::kChannel, false},
    {Handler::kPSubscribe, TopicKind::kPattern, true},
    {Handler::kPUnsubscribe, TopicKind::kPattern, false},
    {Handler::kSSubscribe, TopicKind::kShard, true},
    {Handler::kSUnsubscribe, TopicKind::kShard, false}};

// Shared by all of these requests, which it outlives.
struct PubSubDeps {
  Runtime& runtime;
  Sessions& sessions;
  Partitions& partitions;
  Subscriptions& local;
  Relay& relay;
  LoggedMessages& logged;
};

// PUBLISH outside transactions and scripts. It replies once the nodes with subscribers have the
// message, so nothing that the client does afterwards can overtake it.
class PublishRequest final : public Request {
 public:
  explicit PublishRequest(const PubSubDeps& deps) : Request(Kind::kPublish), deps_(deps) {
    timeout = kNoTimeout;  // the relay has its own
  }
  bool may_follow(Session&, const Request& ahead) override {
    return ahead.kind == Kind::kPublish && !deps_.relay.is_congested();
  }
  // It also does the work of a PublishBarrier.
  void await_logged_messages() { is_barrier_ = true; }
  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session&) override { return ticket_ == 0 || deps_.relay.is_settled(ticket_); }
  void reply(Session& session) override { deps_.sessions.reply(session).integer(receivers_); }

 private:
  const PubSubDeps& deps_;
  Relay::Ticket ticket_ = 0;
  std::int64_t receivers_ = 0;
  bool is_barrier_ = false;
};

// Not a client's request, and has no reply. It goes between two writes of a connection that may
// publish in different partitions, because other nodes apply those in any order.
class PublishBarrier final : public Request {
 public:
  explicit PublishBarrier(Relay& relay) : Request(Kind::kGate), relay_(relay) {
    timeout = kNoTimeout;
  }
  Result<void> start(Session& session, const Command&) override;
  bool ready(Session&) override { return relay_.is_settled(ticket_); }
  void reply(Session&) override {}

 private:
  Relay& relay_;
  Relay::Ticket ticket_ = 0;
};

// Has no reply either. It keeps a read behind the upcoming subscriptions of its client, until these
// get the message of every write that the read can miss: the peers know of them, and this node has
// reached their start in the log of the read's partition.
class SubscriptionBarrier final : public Request {
 public:
  // Without `in_log`, it waits only for the peers.
  SubscriptionBarrier(const PubSubDeps& deps, const UpcomingSubscription& last,
                      std::optional<PartitionId> in_log);
  Result<void> start(Session& session, const Command&) override;
  bool ready(Session&) override;
  void reply(Session& session) override { deps_.local.upcoming().on_read(session, number_); }
  // Stops waiting for the log. The relay has its own timeout.
  std::optional<Error> cancel(Session&) override;

 private:
  const PubSubDeps& deps_;
  std::uint64_t number_;
  Relay::Ticket ticket_;
  std::optional<PartitionId> in_log_;
  std::uint64_t round_ = 0;
};

// All forms of SUBSCRIBE and UNSUBSCRIBE. It lets the logs catch up, so that earlier messages count
// as earlier; then changes the subscriptions; and replies once the other nodes know. Of several in
// a pipeline, only the last one waits until they also have the exact numbers of subscribers.
class SubscribeRequest final : public Request {
 public:
  static constexpr Duration kCatchUpTimeout = 1s;

  SubscribeRequest(const PubSubDeps& deps, const SubscribeForm& form, Args args);
  Result<void> start(Session& session, const Command&) override;
  bool ready(Session& session) override;
  void reply(Session& session) override;
  std::optional<Error> cancel(Session&) override;
  // Holds messages back until the client has its confirmation.
  bool is_streaming() const override { return has_changed_; }
  std::size_t held_bytes() const override {
    return names_.capacity() * sizeof(Bytes) + counts_.capacity() * sizeof(counts_[0]);
  }

 private:
  bool has_caught_up();
  void change(Session& session);
  // What the other nodes must have acknowledged before the reply.
  Relay::Ticket awaited_ticket(const Session& session) const;
  std::int64_t subscription_count(const Session& session) const;

  const PubSubDeps& deps_;
  SubscribeForm form_;
  Bytes command_name_;
  std::vector<Bytes> names_;
  std::vector<std::int64_t> counts_;                // after each name
  std::shared_ptr<UpcomingSubscription> upcoming_;  // null unless it holds messages
  std::shared_ptr<SubscriptionStart> start_;
  Instant started_at_;
  bool timed_out_ = false;
  bool has_changed_ = false;
  std::uint64_t incidents_ = 0;  // Relay::incidents() before its first message
  Relay::Ticket ticket_ = 0;
  Result<void> admitted_;
};

}  // namespace kvorum::node
