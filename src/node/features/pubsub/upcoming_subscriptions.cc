#include "node/features/pubsub/upcoming_subscriptions.h"

#include <algorithm>
#include <iterator>

#include "base/address.h"

namespace kvorum::node {
namespace {

UpcomingSubscription::Key upcoming_key(const Session& session, std::uint64_t number) {
  const auto* const user = session.login.user;
  return {user != nullptr ? user->name : Bytes(), Bytes(split_host_port(session.address).host),
          number};
}

bool is_same_client(const UpcomingSubscription::Key& a, const UpcomingSubscription::Key& b) {
  return std::get<0>(a) == std::get<0>(b) && std::get<1>(a) == std::get<1>(b);
}

std::size_t held_message_bytes(ByteView name, ByteView channel, ByteView payload) {
  return sizeof(UpcomingSubscription::Held) + sizeof(UpcomingSubscription::Message) + name.size() +
         channel.size() + payload.size();
}

void drop_held(UpcomingSubscription& upcoming, const std::set<Bytes>& names) {
  std::erase_if(upcoming.held, [&](const UpcomingSubscription::Held& held) {
    const bool matches = names.contains(*held.name);
    if (matches) {
      upcoming.held_charge.subtract(
          held_message_bytes(*held.name, held.message->channel, held.message->payload));
    }
    return matches;
  });
}

}  // namespace

UpcomingSubscription::~UpcomingSubscription() {
  if (owner != nullptr) {
    owner->abandon(*this);
  }
}

// The sessions outlive this module.
UpcomingSubscriptions::~UpcomingSubscriptions() {
  for (const auto& [key, upcoming] : all_) {
    upcoming->owner = nullptr;
  }
}

void UpcomingSubscriptions::each(const Visit& visit) const {
  for (auto next = all_.begin(); next != all_.end();) {
    visit(*(next++)->second);  // it may abandon this one
  }
}

std::shared_ptr<UpcomingSubscription> UpcomingSubscriptions::add(Session& session, TopicKind kind,
                                                                 Args names, Partitions& partitions,
                                                                 const Runtime& runtime) {
  constexpr auto kLinkBytes = kTreeNodeBytes<std::pair<std::uint64_t, void*>>;
  const auto limit = std::min(kMaxNameBytes, session.account->memory().limit() / 8);
  const auto rounds = static_cast<std::size_t>(std::distance(partitions.begin(), partitions.end()));
  auto bytes = sizeof(UpcomingSubscription) + sizeof(SubscriptionStart) +
               kTreeNodeBytes<decltype(all_)::value_type> + rounds * kLinkBytes;
  for (const auto name : names) {
    bytes += kTreeNodeBytes<Bytes> + string_bytes(name.size()) + kLinkBytes;
    if (name_bytes_ + bytes > limit) {  // before a long pattern is compiled
      return nullptr;
    }
    bytes += Table::entry_bytes(kind, name);
  }
  // The subscription itself needs its memory while this copy still exists.
  if (name_bytes_ + bytes > limit || !session.account->has_room(2 * bytes)) {
    return nullptr;
  }
  auto added = std::make_shared<UpcomingSubscription>(session, kind,
                                                      start_for(session.id, partitions, runtime));
  added->owner = this;
  added->key = upcoming_key(session, ++last_number_);
  added->names_charge.set(bytes);
  name_bytes_ += bytes;
  all_.emplace(added->key, added.get());
  for (const auto name : names) {
    if (added->names.emplace(name).second) {
      table_.find_or_add(kind, name).emplace(last_number_, added.get());
      on_change_(kind, name, true);
    }
  }
  return added;
}

// An iteration reads its requests before it starts any round, so these rounds follow all of them.
std::shared_ptr<SubscriptionStart> UpcomingSubscriptions::start_for(ConnId conn,
                                                                    Partitions& partitions,
                                                                    const Runtime& runtime) {
  auto start = last_start_.start.lock();
  if (start == nullptr || last_start_.conn != conn ||
      last_start_.iteration != runtime.iteration()) {
    start = std::make_shared<SubscriptionStart>(partitions, conn, runtime.now().mono);
    last_start_ = {conn, runtime.iteration(), start};
  }
  return start;
}

std::set<ConnId> UpcomingSubscriptions::hold(const Publication& message,
                                             const MessageOrigin& origin) {
  std::set<ConnId> full;
  std::shared_ptr<const UpcomingSubscription::Message> copy;
  table_.match(message, [&](TopicKind kind, ByteView name, const auto& waiting) {
    const auto bytes = held_message_bytes(name, message.channel, message.payload);
    for (const auto& [number, upcoming] : waiting) {
      // What the connection itself publishes now precedes the subscription in its pipeline.
      const auto conn = upcoming->session.id;
      if (conn == origin.publisher || is_subscribed_(conn, kind, name) ||
          (origin.index && !upcoming->start->precedes(origin.partition, origin.index))) {
        continue;
      }
      if (upcoming->held_charge.bytes() + bytes > kMaxHeldBytes) {
        full.insert(conn);
        continue;
      }
      if (copy == nullptr) {
        copy = std::make_shared<UpcomingSubscription::Message>(UpcomingSubscription::Message{
            message.kind, Bytes(message.channel), Bytes(message.payload), origin.is_own});
      }
      upcoming->held_charge.add(bytes);  // at its full size, because each receiver gets a copy
      upcoming->held.push_back({&*upcoming->names.find(Bytes(name)), copy});
      upcoming->has_messages = true;
    }
  });
  return full;
}

// The connection's later commands with the same names hold these messages too, in case this one is
// refused.
void UpcomingSubscriptions::stop_holding(UpcomingSubscription& upcoming) {
  if (!upcoming.held.empty()) {
    std::map<std::uint64_t, UpcomingSubscription*> later;
    for (const auto& name : upcoming.names) {
      for (const auto& [number, other] : *table_.find(upcoming.kind, name)) {
        if (other != &upcoming && &other->session == &upcoming.session) {
          later.emplace(number, other);
        }
      }
    }
    for (const auto& [number, other] : later) {
      drop_held(*other, upcoming.names);
    }
  }
  erase_names(upcoming);
}

void UpcomingSubscriptions::abandon(UpcomingSubscription& upcoming) {
  erase_names(upcoming);
  all_.erase(upcoming.key);
  upcoming.owner = nullptr;
}

void UpcomingSubscriptions::erase_names(UpcomingSubscription& upcoming) {
  upcoming.held = {};
  upcoming.held_charge.set(0);
  for (const auto& name : std::exchange(upcoming.names, {})) {
    auto& waiting = table_.find_or_add(upcoming.kind, name);
    waiting.erase(upcoming.number());
    if (waiting.empty()) {
      table_.erase(upcoming.kind, name);
      on_change_(upcoming.kind, name, false);
    }
  }
  name_bytes_ -= upcoming.names_charge.bytes();
  upcoming.names_charge.set(0);
}

UpcomingSubscription* UpcomingSubscriptions::last_of_client(const Session& session,
                                                            std::uint64_t through) const {
  const auto key = upcoming_key(session, through);
  auto found = all_.upper_bound(key);
  return found != all_.begin() && is_same_client((--found)->first, key) ? found->second : nullptr;
}

void UpcomingSubscriptions::on_read(const Session& session, std::uint64_t through) {
  for (auto* upcoming = last_of_client(session, through);
       upcoming != nullptr && !upcoming->precedes_read;
       upcoming = last_of_client(session, upcoming->number() - 1)) {
    upcoming->precedes_read = true;
  }
}

}  // namespace kvorum::node
