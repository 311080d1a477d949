#include "node/features/pubsub/dispatch_hooks.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/mutant.h"
#include "commands/rights.h"
#include "model/cluster/meta.h"
#include "model/keys.h"
#include "model/levels/level_table.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

Result<void> check_subscribed_mode(const Session& session, const Parsed& parsed, Args args) {
  const auto handler = parsed.handler;
  if (session.protocol != 2 || !session.pubsub.is_subscribed() || handler == Handler::kPing ||
      handler == Handler::kQuit || handler == Handler::kReset ||
      (handler != Handler::kData && parsed.spec->has(cmd::kPubSub))) {
    return {};
  }
  auto name = parsed.spec->name;
  for (const auto& row : cmd::subcommands_of(*parsed.spec)) {
    if (args.size() > 1 && same_word(row.name.substr(parsed.spec->name.size() + 1), args[1])) {
      name = row.name;
    }
  }
  return fail(ErrorCode::kGeneric,
              "Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "
              "are allowed in this context",
              name);
}

// A script counts as reading the keys that it declares.
void add_read_keys(const Command& command, std::vector<ByteView>& keys) {
  if (is_once(command.op)) {
    add_read_keys(decoded(command.args[0]), keys);
  } else if (is_transaction(command.op)) {
    each_command(command, [&](const Command& inner) { return add_read_keys(inner, keys), true; });
  } else if ((!is_write(command.op) && command.op != Op::kWatch) || is_script(command)) {
    each_key(command, [&](ByteView key) { keys.push_back(key); });
  }
}

// Null for a command that neither subscribes nor unsubscribes.
const SubscribeForm* subscribe_form(ByteView command) {
  const auto* const spec = find_command(command);
  for (const auto& form : kSubscribeForms) {
    if (spec != nullptr && spec->handler == form.handler) {
      return &form;
    }
  }
  return nullptr;
}

bool is_subscribing(const SubscribeForm* form) { return form != nullptr && form->subscribes; }

bool is_joined_message(const Pending& pending) {
  return pending.request->kind == Request::Kind::kOrderedWrite && !pending.request->level_class;
}

// The partition of the last requests in the queue, if one of them waits for its leader anyway.
std::optional<PartitionId> awaited_log(const Session& session) {
  // Messages alone must not keep a steady publisher in the log after the write ahead has ended.
  const bool skips_messages = !session.queue.empty() && is_joined_message(session.queue.front());
  std::optional<PartitionId> partition;
  for (auto ahead = session.queue.rbegin(); ahead != session.queue.rend(); ++ahead) {
    const auto& request = *ahead->request;
    if (ahead->is_passive() || (skips_messages && is_joined_message(*ahead))) {
      continue;
    }
    const bool is_write = request.kind == Request::Kind::kOrderedWrite;
    if ((!is_write && request.kind != Request::Kind::kOrderedRead) || !request.partition ||
        request.may_redirect || (partition && partition != request.partition)) {
      break;
    }
    partition = request.partition;
    if (is_write || is_linearizable(static_cast<const DataRequest&>(request).terms().met)) {
      return partition;
    }
  }
  return std::nullopt;
}

bool may_run_command(const Session& session, Args args) {
  const auto* const user = session.login.user;
  const auto place = catalog_place(*find_command(args[0]), args);
  return user != nullptr && std::ranges::any_of(user->selectors, [&](const auto& selector) {
           return selector.may_run(place, args);
         });
}

bool is_of_user(const UpcomingSubscription& upcoming, const Session& session) {
  return session.login.user != nullptr && session.login.user->name == std::get<0>(upcoming.key);
}

// A read at a weaker level may miss any write, so waiting would not help it.
bool sees_acknowledged_writes(const Request& request) {
  if (request.access != Request::Access::kRead || !request.level_class) {
    return false;
  }
  const auto level = request.level_class->kind;
  return level == LevelKind::kLinearizable || level == LevelKind::kLease ||
         level == LevelKind::kQuorum || level == LevelKind::kAll;
}

}  // namespace

// The dispatcher authorizes the command in its turn. The check here only keeps a client from
// drawing forbidden messages to this node, and from using up the room for names.
void PubSubHooks::on_parsed(Session& session, Args args, Pending& pending) {
  if (pending.upcoming != nullptr && !is_of_user(*pending.upcoming, session)) {
    pending.upcoming = nullptr;  // a login ahead of it has changed whose reads must wait for it
  }
  const auto* const form = pending.upcoming == nullptr ? subscribe_form(args[0]) : nullptr;
  if (auto& number = pending.accounted.subscription_change; form != nullptr && number == 0) {
    number = static_cast<std::uint16_t>(session.pubsub.last_change % UINT16_MAX + 1);
    session.pubsub.last_change = number;
  }
  const auto names = args.subspan(1);
  if (!is_subscribing(form) || session.door == Door::kSentinel || !may_run_command(session, args) ||
      !std::ranges::all_of(names, [&](ByteView name) {
        return Subscriptions::is_authorized(session, form->kind, name);
      })) {
    return;
  }
  const auto& deps = deps_.requests;
  pending.upcoming =
      deps.local.upcoming().add(session, form->kind, names, deps.partitions, deps.runtime);
  if (pending.upcoming != nullptr) {
    pending.upcoming->ticket = deps.relay.ticket();
    pending.upcoming->incidents = deps.relay.incidents();
  }
}

void PubSubHooks::on_deferred_again(Session& session, Pending& pending) {
  const auto& deferred = *pending.as<Deferred>();
  if (pending.upcoming != nullptr ? !is_of_user(*pending.upcoming, session)
                                  : is_subscribing(subscribe_form(deferred.name()))) {
    on_parsed(session, deferred.args(), pending);
  }
}

// The reads of other users and hosts are not ordered behind the subscription, and do not wait.
RequestPtr PubSubHooks::barrier_for(Session& session, const Request& request) {
  auto& upcoming = deps_.requests.local.upcoming();
  const auto* const last = !upcoming.empty() && sees_acknowledged_writes(request)
                               ? upcoming.last_of_client(session)
                               : nullptr;
  if (last == nullptr) {
    return nullptr;
  }
  // A forwarded read does not show how far this node has applied the log.
  const auto id =
      request.is_forwarded() ? std::optional(request.receipt().partition) : request.partition;
  const auto* const replica = id ? deps_.requests.partitions.find(*id) : nullptr;
  const bool needs_round = replica != nullptr && !RelayedLogs::covers(*replica) &&
                           (request.is_forwarded() || replica->raft().leader()) &&
                           !last->start->is_reached(*id);
  if (last->number() <= session.pubsub.awaited_subscription &&
      !(needs_round && request.is_forwarded())) {
    return nullptr;
  }
  if ((!needs_round && deps_.requests.relay.is_settled(last->ticket)) ||
      KVORUM_MUTANT(kOvertakenSubscription)) {
    upcoming.on_read(session, last->number());
    return nullptr;
  }
  session.pubsub.awaited_subscription = last->number();
  return std::make_unique<SubscriptionBarrier>(deps_.requests, *last,
                                               needs_round ? id : std::nullopt);
}

Result<RequestPtr> PubSubHooks::intercept(Session& session, const Parsed& parsed, Args args,
                                          bool wrapped) {
  if (auto allowed = check_subscribed_mode(session, parsed, args); !allowed) {
    return std::unexpected(std::move(allowed.error()));
  }
  if (parsed.handler != Handler::kClient && parsed.handler != Handler::kMulti) {
    auto& mode = session.pubsub.tracking;
    mode.caching = std::exchange(mode.caching_next, false);
  }
  if (wrapped) {
    return nullptr;
  }
  if (parsed.handler == Handler::kClient) {
    return deps_.tracking_commands.run(session, args);
  }
  if (parsed.handler == Handler::kReset) {
    deps_.requests.local.remove_all(session);
    deps_.tracking.disable(session);
  }
  if (!parsed.spec->has(cmd::kPubSub)) {
    return nullptr;
  }
  if (parsed.handler != Handler::kData) {
    return nullptr;
  }
  if (is_write(parsed.command.op)) {
    return std::make_unique<PublishRequest>(deps_.requests);
  }
  // Cluster clients add up the results of all nodes.
  const auto subscribers = session.door == Door::kCluster
                               ? ClusterSubscribers(deps_.requests.local, nullptr)
                               : deps_.subscribers;
  return std::make_unique<LocalReply>(
      deps_.requests.sessions, [subscribers, packed = pack(args.subspan(1))](ReplyWriter& reply) {
        subscribers.describe(unpack(packed), reply);
      });
}

std::optional<PartitionId> PubSubHooks::choose_log(Session& session, PublishRequest& plain) const {
  const auto partition = awaited_log(session);
  const auto* const replica = partition ? deps_.requests.partitions.find(*partition) : nullptr;
  // The connection's next message could overtake one that the leader of a placed partition relays.
  if (replica == nullptr || RelayedLogs::covers(*replica) || !replica->raft().leader()) {
    return std::nullopt;
  }
  auto& previous = session.pubsub.published_in;
  if (previous && previous != partition && deps_.requests.relay.has_subscribers()) {
    // Behind a PublishBarrier, it would need a commit of its own.
    plain.await_logged_messages();
    previous.reset();
    return std::nullopt;
  }
  return previous = partition;
}

void PubSubHooks::note_reads(const Session& session, const Command& command,
                             Request& request) const {
  const auto& mode = session.pubsub.tracking;
  const bool tracked = mode.on && (mode.opt_in ? mode.caching : !(mode.opt_out && mode.caching));
  std::vector<ByteView> keys;
  if (tracked || deps_.requests.logged.reports_misses()) {
    add_read_keys(command, keys);
  }
  if (!keys.empty()) {
    request.reads = std::make_unique<Request::Reads>(Request::Reads{pack(keys), tracked});
  }
}

Result<void> PubSubHooks::prepare(Session& session, const Command& command, Request& request) {
  note_reads(session, command, request);
  if (!request.partition && request.kind != Request::Kind::kBlocking && !request.is_forwarded()) {
    const auto reads = std::move(request.reads);
    return reads != nullptr && reads->tracked ? deps_.tracking_commands.check_keyspace(session)
                                              : Result<void>();
  }
  if (may_publish(command)) {
    auto& relay = deps_.requests.relay;
    // Group 0 publishes nothing, so it stands for a partition that is not known yet.
    const auto partition = command.has(kMayRedirect) ? kMetaPartition
                           : request.is_forwarded()  ? request.receipt().partition
                                                     : request.partition;
    const auto previous = std::exchange(session.pubsub.published_in, partition);
    if (previous && (previous != partition || command.has(kMayRedirect)) &&
        relay.has_subscribers() && session.door != Door::kCluster) {
      deps_.pipeline.enqueue(
          session, {std::make_unique<PublishBarrier>(relay), deps_.requests.runtime.now().mono},
          {});
    }
  }
  return {};
}

void PubSubHooks::on_replied(const Session& session, const Request& request) {
  if (request.is_forwarded()) {
    if (request.reads->tracked) {
      deps_.remote_tracking.on_read(session, request);
    }
    return;
  }
  const auto* partition = deps_.requests.partitions.find(request.receipt().partition);
  if (partition == nullptr) {
    return;
  }
  const auto& machine = partition->machine();
  const bool outdated = request.reads->outdated || partition->is_locked() ||
                        machine.applied() != session.receipt.index;
  const auto keys = unpack(request.reads->keys);
  if (request.reads->tracked) {
    deps_.tracking.on_read(session, partition->id(), keys, outdated);
  }
  auto& logged = deps_.requests.logged;
  if (logged.reports_misses() && !outdated && request.access == Request::Access::kRead) {
    for (const auto key : keys) {
      if (machine.version_of(key) == Version()) {
        logged.on_miss(session.id, partition->id(), key);
      }
    }
  }
}

}  // namespace kvorum::node
