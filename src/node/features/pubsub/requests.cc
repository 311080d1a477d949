#include "node/features/pubsub/requests.h"

#include <algorithm>
#include <set>

#include "base/ascii.h"
#include "model/calls.h"
#include "node/base/session/handlers.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

Result<void> PublishRequest::start(Session& session, const Command& command) {
  const bool sharded = static_cast<Call>(command.number) == Call::spublish;
  const Publication message{sharded ? TopicKind::kShard : TopicKind::kChannel, command.args[0],
                            command.args[1]};
  deps_.logged.flush();
  const auto sent = deps_.relay.publish(message);
  receivers_ = static_cast<std::int64_t>(sent.subscribers +
                                         deps_.local.hold_and_deliver(message, {true, session.id}));
  if (is_barrier_) {
    deps_.relay.send_barriers();
  }
  ticket_ = sent.queued || is_barrier_ ? deps_.relay.wait(session.id) : 0;
  return {};
}

Result<void> PublishBarrier::start(Session& session, const Command&) {
  relay_.send_barriers();
  ticket_ = relay_.wait(session.id);
  return {};
}

SubscriptionBarrier::SubscriptionBarrier(const PubSubDeps& deps, const UpcomingSubscription& last,
                                         std::optional<PartitionId> in_log)
    : Request(Kind::kGate),
      deps_(deps),
      number_(last.number()),
      ticket_(last.ticket),
      in_log_(in_log) {
  timeout = in_log ? SubscribeRequest::kCatchUpTimeout : kNoTimeout;
}

// A round of its own wakes this connection, and confirms the subscription's earlier one.
Result<void> SubscriptionBarrier::start(Session& session, const Command&) {
  deps_.relay.wait(session.id, ticket_);
  if (auto* const replica = in_log_ ? deps_.partitions.find(*in_log_) : nullptr) {
    round_ = replica->read_index().request(session.id, deps_.runtime.now().mono);
  }
  return {};
}

bool SubscriptionBarrier::ready(Session&) {
  auto* const replica = in_log_ ? deps_.partitions.find(*in_log_) : nullptr;
  return deps_.relay.is_settled(ticket_) &&
         (replica == nullptr || replica->read_index().confirmed() >= round_);
}

std::optional<Error> SubscriptionBarrier::cancel(Session& session) {
  // A local read waits for the log by itself. Another host may answer from an earlier entry than
  // the one at which a subscription begins to hold messages.
  if (in_log_ && session.queue.size() > 1 && session.queue[1].request->is_forwarded()) {
    const auto& upcoming = deps_.local.upcoming();
    std::set<ConnId> in_doubt;
    for (const auto* one = upcoming.last_of_client(session, number_); one != nullptr;
         one = upcoming.last_of_client(session, one->number() - 1)) {
      if (!one->names.empty() && !one->start->is_reached(*in_log_)) {
        in_doubt.insert(one->session.id);
      }
    }
    deps_.local.disconnect(in_doubt,
                           "a read overtook their subscriptions at a node that is behind");
  }
  in_log_.reset();
  timeout = kNoTimeout;
  return std::nullopt;
}

SubscribeRequest::SubscribeRequest(const PubSubDeps& deps, const SubscribeForm& form, Args args)
    : deps_(deps),
      form_(form),
      command_name_(lower(args[0])),
      names_(args.begin() + 1, args.end()) {
  timeout = kCatchUpTimeout;
}

Result<void> SubscribeRequest::start(Session& session, const Command&) {
  upcoming_ = session.queue.front().upcoming;
  if (upcoming_ != nullptr) {
    start_ = upcoming_->start;
    return {};
  }
  // Only a subscription needs certainty. Its end waits for the messages that this node knows of,
  // unless an earlier command has done so since it arrived.
  const auto is_behind = [](const Partition& partition) {
    return partition.lag() > 0 || partition.machine().applied() < partition.raft().last_index();
  };
  if (form_.subscribes || (session.queue.front().arrived >= session.pubsub.caught_up_as_of &&
                           deps_.partitions.any(is_behind))) {
    started_at_ = deps_.runtime.now().mono;
    start_ = std::make_shared<SubscriptionStart>(deps_.partitions, session.id, started_at_);
  }
  return {};
}

bool SubscribeRequest::ready(Session& session) {
  if (!has_changed_ && has_caught_up()) {
    change(session);
    has_changed_ = true;
    if (upcoming_ == nullptr && start_ && start_->is_reached()) {
      session.pubsub.caught_up_as_of = started_at_;
    }
    if (form_.subscribes && start_ && !start_->is_reached()) {
      deps_.logged.on_early_subscription(session.id, *start_);
    }
    incidents_ = upcoming_ != nullptr ? upcoming_->incidents : deps_.relay.incidents();
    ticket_ = awaited_ticket(session);
    if (!deps_.relay.is_settled(ticket_)) {
      deps_.relay.wait(session.id, ticket_);
    }
    timeout = kNoTimeout;
    if (upcoming_ != nullptr && admitted_) {
      deps_.local.deliver_held(*upcoming_);
    }
  }
  return has_changed_ && deps_.relay.is_settled(ticket_);
}

Relay::Ticket SubscribeRequest::awaited_ticket(const Session& session) const {
  const bool is_last =
      session.queue.front().accounted.subscription_change == session.pubsub.last_change;
  if (is_last || (form_.subscribes && upcoming_ == nullptr)) {
    return deps_.relay.ticket();
  }
  return form_.subscribes ? upcoming_->ticket : 0;
}

void SubscribeRequest::reply(Session& session) {
  if (!admitted_) {
    return deps_.sessions.reply(session).error(admitted_.error());
  }
  auto& connections = deps_.sessions.connections();
  if (form_.subscribes && deps_.relay.incidents() != incidents_ &&
      !session.pushes.messages.empty()) {
    session.pushes = {};
    deps_.local.disconnect({session.id}, "their first messages came over a link that failed");
    if (!session.pubsub.is_subscribed()) {  // its shard channel has moved meanwhile
      connections.cut(session.id);
    }
    return connections.omit_reply(session.id);
  }
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    if (auto* writer = connections.push(session.id, 3)) {
      writer->bulk(command_name_);
      names_.empty() ? writer->nil() : writer->bulk(names_[i]);
      writer->integer(counts_[i]);
    }
  }
  connections.omit_reply(session.id);
  deps_.local.confirm(session);
}

// Pub/sub needs no quorum.
std::optional<Error> SubscribeRequest::cancel(Session&) {
  timed_out_ = true;
  return std::nullopt;
}

bool SubscribeRequest::has_caught_up() {
  if (!start_) {
    return true;
  }
  const auto now = deps_.runtime.now().mono;
  start_->update(now);
  const bool expects_leaders = now - deps_.runtime.started() < kCatchUpTimeout;
  return timed_out_ || start_->is_reached() || !(expects_leaders || start_->is_catching_up());
}

void SubscribeRequest::change(Session& session) {
  deps_.logged.flush();
  if (upcoming_ != nullptr && upcoming_->owner == nullptr) {
    return;  // it has lost a message, and its connection is being closed
  }
  admitted_ =
      form_.subscribes ? deps_.local.check_room(session, form_.kind, names_) : Result<void>();
  if (!admitted_) {
    return;
  }
  if (names_.empty()) {
    names_ = deps_.local.names_of(session, form_.kind);
  }
  for (const auto& name : names_) {
    // The permissions may have changed since the command was checked.
    if (form_.subscribes && !Subscriptions::is_authorized(session, form_.kind, name)) {
      return deps_.sessions.connections().cut(session.id);
    }
    form_.subscribes ? deps_.local.add(session, form_.kind, name)
                     : deps_.local.remove(session, form_.kind, name);
    counts_.push_back(subscription_count(session));
  }
  if (names_.empty()) {
    counts_.push_back(subscription_count(session));
  }
}

std::int64_t SubscribeRequest::subscription_count(const Session& session) const {
  const auto& [channels, patterns, shard_channels] = session.pubsub.subscriptions;
  return form_.kind == TopicKind::kShard ? shard_channels : channels + patterns;
}

}  // namespace kvorum::node
