#include "node/features/pubsub/subscriptions.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/check.h"
#include "commands/database_rights.h"

namespace kvorum::node {
namespace {

// The subscriber's copy of the name, and its place among the receivers.
std::size_t subscription_bytes(ByteView name) {
  return kTreeNodeBytes<Bytes> + string_bytes(name.size()) + 2 * sizeof(void*);
}

std::vector<Session*> notification_receivers(std::vector<Session*> subscribers, TopicKind kind,
                                             ByteView name, ByteView channel,
                                             const Selection& source) {
  const ByteView subscription[] = {kind == TopicKind::kPattern ? "PSUBSCRIBE" : "SUBSCRIBE", name};
  std::erase_if(subscribers, [&](const Session* session) {
    const auto* user = session->login.user;
    return user == nullptr || !may_receive_notification(*user, subscription, channel, source);
  });
  return subscribers;
}

}  // namespace

std::vector<Bytes> Subscriptions::names_of(const Session& session, TopicKind kind) const {
  const auto found = subscribers_.find(session.id);
  if (found == subscribers_.end()) {
    return {};
  }
  const auto& names = found->second.names[index_of(kind)];
  return {names.begin(), names.end()};
}

bool Subscriptions::has(ConnId conn, TopicKind kind, ByteView name) const {
  const auto found = subscribers_.find(conn);
  return found != subscribers_.end() && found->second.names[index_of(kind)].contains(Bytes(name));
}

std::size_t Subscriptions::count(const Publication& message) const {
  std::size_t total = 0;
  table_.match(message, [&](TopicKind, ByteView, const auto& list) { total += list.size(); });
  return total;
}

bool Subscriptions::wants(const Publication& message) const {
  bool is_upcoming = false;
  upcoming_.table().match(message, [&](TopicKind, ByteView, const auto&) { is_upcoming = true; });
  return is_upcoming || count(message) > 0;
}

void Subscriptions::each_count(
    const std::function<void(TopicKind, ByteView name, std::size_t)>& visit) const {
  for (const auto kind : kTopicKinds) {
    for (const auto& [name, entry] : table_.of(kind)) {
      visit(kind, name, entry.value.size());
    }
    for (const auto& [name, entry] : upcoming_.table().of(kind)) {
      if (table_.find(kind, name) == nullptr) {
        visit(kind, name, 1);
      }
    }
  }
}

std::size_t Subscriptions::announced_count(TopicKind kind, ByteView name) const {
  const auto* const receivers = table_.find(kind, name);
  return std::max<std::size_t>(receivers != nullptr ? receivers->size() : 0,
                               upcoming_.table().find(kind, name) != nullptr ? 1 : 0);
}

void Subscriptions::on_upcoming_change(TopicKind kind, ByteView name, bool added) {
  if (const auto announced = announced_count(kind, name); added || announced == 0) {
    on_change_(kind, name, announced, added);
  }
}

// Every node has a copy of all names and cannot refuse those of its peers. So together they get
// only half of the client memory.
Result<void> Subscriptions::check_room(const Session& session, TopicKind kind,
                                       const std::vector<Bytes>& names) const {
  auto& memory = sessions_.memory();
  const auto used =
      memory.used(MemoryKind::kSubscriptions) + memory.used(MemoryKind::kPeerSubscriptions);
  auto name_bytes = name_bytes_;
  std::size_t bytes = 0;
  for (const auto& name : names) {
    const bool is_new = table_.find(kind, name) == nullptr;
    name_bytes += is_new ? name.size() + kNameOverheadBytes : 0;
    if (name_bytes > kMaxNameBytes) {
      return fail(ErrorCode::kGeneric,
                  "too many subscriptions: their names may take {} bytes per node", kMaxNameBytes);
    }
    bytes += subscription_bytes(name) + (is_new ? Table::entry_bytes(kind, name) : 0);
    if (!(used + bytes <= memory.limit() / 2 && session.account->fits(bytes)) &&
        !session.account->is_small(bytes)) {
      return std::unexpected(memory.refuse());
    }
  }
  return {};
}

void Subscriptions::add(Session& session, TopicKind kind, const Bytes& name) {
  auto& subscriber = subscribers_[session.id];
  if (std::exchange(subscriber.session, &session) == nullptr) {
    subscriber.charge = {*session.account, MemoryKind::kSubscriptions, kTreeNodeBytes<Subscriber>};
  }
  if (!subscriber.names[index_of(kind)].insert(name).second) {
    return;
  }
  if (kind == TopicKind::kShard && session.door == Door::kCluster) {
    new_shard_subscribers_.insert(session.id);
  }
  ++session.pubsub.subscriptions[index_of(kind)];
  auto& receivers = table_.find_or_add(kind, name);
  name_bytes_ += receivers.empty() ? name.size() + kNameOverheadBytes : 0;
  receivers.push_back(&session);
  subscriber.charge.add(subscription_bytes(name));
  table_charge_.set(table_.memory_bytes());
  on_change_(kind, name, receivers.size(), true);
}

void Subscriptions::confirm(const Session& session) {
  if (const auto found = subscribers_.find(session.id); found != subscribers_.end()) {
    found->second.confirmed = true;
  }
}

void Subscriptions::remove(Session& session, TopicKind kind, const Bytes& name) {
  const auto found = subscribers_.find(session.id);
  if (found == subscribers_.end() || found->second.names[index_of(kind)].erase(name) == 0) {
    return;
  }
  --session.pubsub.subscriptions[index_of(kind)];
  found->second.charge.subtract(subscription_bytes(name));
  if (!session.pubsub.is_subscribed()) {
    subscribers_.erase(found);
  }
  auto& receivers = table_.find_or_add(kind, name);
  const auto erased = std::erase(receivers, &session);
  CHECK_EQ(erased, 1U);
  on_change_(kind, name, announced_count(kind, name), false);
  if (receivers.empty()) {
    name_bytes_ -= name.size() + kNameOverheadBytes;
    table_.erase(kind, name);
    table_charge_.set(table_.memory_bytes());
  }
  CHECK(!subscribers_.empty() || (table_.empty() && name_bytes_ == 0),
        "a subscription outlives its subscriber");
}

void Subscriptions::remove_all(Session& session) {
  for (const auto kind : kTopicKinds) {
    for (const auto& name : names_of(session, kind)) {
      remove(session, kind, name);
    }
  }
}

std::size_t Subscriptions::deliver(const Publication& message, bool is_own) {
  std::size_t total = 0;
  table_.match(message, [&](TopicKind kind, ByteView name, const auto& subscribers) {
    total += deliver_to(subscribers, kind, name, message, is_own);
  });
  return total;
}

void Subscriptions::hold(const Publication& message, MessageOrigin origin) {
  if (upcoming_.empty()) {
    return;
  }
  if (const auto* const lane =
          is_lane(origin.publisher) ? sessions_.find(origin.publisher) : nullptr) {
    origin.publisher = lane->lane->connection().id;
  }
  disconnect(upcoming_.hold(message, origin), "too many messages waited for their confirmation");
}

void Subscriptions::deliver_held(UpcomingSubscription& upcoming) {
  for (const auto& [name, message] : upcoming.held) {
    if (has(upcoming.session.id, upcoming.kind, *name)) {
      deliver_to({&upcoming.session}, upcoming.kind, *name,
                 {message->kind, message->channel, message->payload}, message->is_own);
    }
  }
  upcoming_.stop_holding(upcoming);
}

std::size_t Subscriptions::deliver_to(const std::vector<Session*>& subscribers, TopicKind kind,
                                      ByteView name, const Publication& message, bool is_own) {
  const auto source =
      message.kind == TopicKind::kChannel ? notified_keyspace(message.channel) : std::nullopt;
  std::vector<Session*> allowed;
  if (source) {
    allowed = notification_receivers(subscribers, kind, name, message.channel,
                                     {metadata_.keyspaces(), *source});
    if (*source != KeyspaceId() || (!is_own && slots_.is_sharded())) {
      std::erase_if(allowed, [](const Session* one) { return one->door == Door::kCluster; });
    }
  }
  const auto& receivers = source ? allowed : subscribers;
  if (kind == TopicKind::kPattern) {
    const ByteView elements[] = {"pmessage", name, message.channel, message.payload};
    pipeline_.broadcast(receivers, elements);
  } else {
    const ByteView elements[] = {kind == TopicKind::kShard ? "smessage" : "message", name,
                                 message.payload};
    pipeline_.broadcast(receivers, elements);
  }
  return receivers.size();
}

std::set<ConnId> Subscriptions::expecting() const {
  std::set<ConnId> conns;
  for (const auto& [conn, subscriber] : subscribers_) {
    if (subscriber.confirmed) {
      conns.insert(conns.end(), conn);
    }
  }
  upcoming_.each([&](const UpcomingSubscription& one) {
    if (one.has_begun()) {
      conns.insert(one.session.id);
    }
  });
  return conns;
}

void Subscriptions::disconnect_all(ByteView reason) { disconnect(expecting(), reason); }

void Subscriptions::disconnect_receivers(std::span<const Publication> messages, ByteView reason) {
  std::set<ConnId> receivers;
  for (const auto& message : messages) {
    table_.match(message, [&](TopicKind, ByteView, const auto& list) {
      for (const auto* const session : list) {
        receivers.insert(session->id);
      }
    });
    upcoming_.table().match(message, [&](TopicKind, ByteView, const auto& waiting) {
      for (const auto& [number, one] : waiting) {
        receivers.insert(one->session.id);
      }
    });
  }
  if (!receivers.empty()) {
    const auto all = expecting();
    std::erase_if(receivers, [&all](ConnId conn) { return !all.contains(conn); });
    disconnect(receivers, reason);
  }
}

void Subscriptions::disconnect(const std::set<ConnId>& conns, ByteView reason) {
  if (conns.empty()) {
    return;
  }
  std::set<ConnId> selected;
  upcoming_.each([&](UpcomingSubscription& one) {
    if (conns.contains(one.session.id)) {
      selected.insert(one.session.id);
      upcoming_.abandon(one);
    }
  });
  for (const auto conn : conns) {
    if (const auto found = subscribers_.find(conn); found != subscribers_.end()) {
      selected.insert(conn);
      remove_all(*found->second.session);
    }
  }
  for (const auto conn : selected) {
    sessions_.connections().cut(conn);
  }
  if (!selected.empty()) {
    disconnections_ += selected.size();
    runtime_.log(LogLevel::kWarn,
                 fmt::format("disconnected {} subscriber(s): {}", selected.size(), reason));
  }
}

void Subscriptions::disconnect_unauthorized() {
  disconnect_if("their channel permissions were revoked", [](const Subscriber& one) {
    for (const auto kind : kTopicKinds) {
      for (const auto& name : one.names[index_of(kind)]) {
        if (!is_authorized(*one.session, kind, name)) {
          return true;
        }
      }
    }
    return false;
  });
}

void Subscriptions::disconnect_slow() {
  disconnect_if("they left too many messages unread", [this](const Subscriber& one) {
    return sessions_.connections().unread(one.session->id) > kMaxUnreadBytes;
  });
}

bool Subscriptions::is_authorized(const Session& session, TopicKind kind, ByteView name) {
  const auto* user = session.login.user;
  return user != nullptr &&
         std::any_of(user->selectors.begin(), user->selectors.end(), [&](const auto& selector) {
           return selector.may_use_channel(name, kind == TopicKind::kPattern);
         });
}

void Subscriptions::disconnect_if(ByteView reason,
                                  const std::function<bool(const Subscriber&)>& matches) {
  std::set<ConnId> selected;
  for (const auto& [conn, subscriber] : subscribers_) {
    if (matches(subscriber)) {
      selected.insert(conn);
    }
  }
  disconnect(selected, reason);
}

}  // namespace kvorum::node
