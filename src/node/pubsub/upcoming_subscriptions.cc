#include "node/pubsub/upcoming_subscriptions.h"

#include <iterator>
#include <utility>

#include "node/commands/command_table.h"
#include "node/session/immediate.h"

namespace kvorum::node {
namespace {

const SubscribeForm* subscribe_form_of(Args args) {
  const auto* const spec = find_command(args[0]);
  for (const auto& form : kSubscribeForms) {
    if (spec != nullptr && spec->handler == form.handler) {
      return &form;
    }
  }
  return nullptr;
}

}  // namespace

std::optional<SubscriptionStart> UpcomingSubscriptions::begin(Session& session,
                                                              const SubscribeForm& form,
                                                              const std::vector<Bytes>& names) {
  const auto arrived = session.queue.front().arrived;
  const auto is_expected = [&](const Upcoming& first) {
    return first.form.handler == form.handler && first.arrived == arrived && first.names == names;
  };
  if (const auto found = queues_.find(session.id);
      found == queues_.end() || !is_expected(found->second.front())) {
    forget(session.id);
    if (!add(session, form, std::vector<ByteView>(names.begin(), names.end()), arrived)) {
      return std::nullopt;
    }
  }
  auto& first = queues_.at(session.id).front();
  first.has_begun = true;
  on_deferred(session);
  return first.start;
}

// Any other command ends the sequence, because it may publish or change the permissions.
void UpcomingSubscriptions::on_deferred(Session& session) {
  const auto found = queues_.find(session.id);
  if (found == queues_.end() || !found->second.front().has_begun) {
    return;
  }
  while (found->second.size() < session.queue.size()) {
    const auto& next = session.queue[found->second.size()];
    const auto* const deferred = next.as<Deferred>();
    if (deferred == nullptr) {
      return;
    }
    const auto args = deferred->args();
    const auto* const form = subscribe_form_of(args);
    if (form == nullptr || !add(session, *form, Args(args).subspan(1), next.arrived)) {
      return;
    }
  }
}

bool UpcomingSubscriptions::add(Session& session, const SubscribeForm& form, Args names,
                                Instant arrived) {
  constexpr auto kLinkBytes = kTreeNodeBytes<std::pair<ConnId, Upcoming*>>;
  const auto rounds =
      static_cast<std::size_t>(std::distance(partitions_.begin(), partitions_.end()));
  auto bytes = kTreeNodeBytes<Upcoming> + rounds * kLinkBytes;
  for (const auto name : names) {
    bytes += sizeof(Bytes) + string_bytes(name.size()) + kLinkBytes;
    if (bytes > kMaxBytes) {
      return false;
    }
    bytes += decltype(table_)::entry_bytes(form.kind, name);
  }
  // The subscription itself needs its memory while this copy still exists.
  const auto& memory = session.account->memory();
  if (memory.used(MemoryKind::kRequests) + bytes > memory.limit() / 8 ||
      !session.account->fits(2 * bytes)) {
    return false;
  }
  auto& added = queues_[session.id].emplace_back(
      Upcoming{&session, form, std::vector<Bytes>(names.begin(), names.end()), arrived,
               Charge(*session.account, MemoryKind::kRequests, bytes)});
  if (form.subscribes) {
    added.start.emplace(partitions_, session.id, arrived);
    for (const auto name : names) {
      table_.find_or_add(form.kind, name).emplace(session.id, &added);
    }
  }
  return true;
}

void UpcomingSubscriptions::on_message(PartitionId partition, const Publication& message,
                                       bool is_own) {
  std::vector<ConnId> full;
  table_.match(message, [&](TopicKind kind, ByteView name, const auto& waiting) {
    const auto bytes = sizeof(Held) + name.size() + message.channel.size() + message.payload.size();
    ConnId previous;  // only the first command of a connection with this name gets the message
    for (const auto& [conn, upcoming] : waiting) {
      if (std::exchange(previous, conn) == conn || !upcoming->start->is_reached(partition) ||
          local_.has(conn, kind, name)) {
        continue;
      }
      if (upcoming->charge.bytes() + bytes > kMaxBytes ||
          !upcoming->session->account->fits(bytes)) {
        full.push_back(conn);
        continue;
      }
      upcoming->charge.add(bytes);
      upcoming->held.push_back(
          {Bytes(name), message.kind, Bytes(message.channel), Bytes(message.payload), is_own});
    }
  });
  for (const auto conn : full) {
    forget(conn);
  }
}

void UpcomingSubscriptions::deliver(Session& session) {
  const auto found = queues_.find(session.id);
  if (found == queues_.end()) {
    return;
  }
  auto& first = found->second.front();
  const auto kind = first.form.kind;
  stop_holding(first);
  for (const auto& held : std::exchange(first.held, {})) {
    if (local_.has(session.id, kind, held.name)) {
      local_.deliver_to({&session}, kind, held.name, {held.kind, held.channel, held.payload},
                        held.is_own);
    }
  }
}

void UpcomingSubscriptions::end(ConnId conn) {
  if (const auto found = queues_.find(conn); found != queues_.end()) {
    stop_holding(found->second.front());
    found->second.pop_front();
    if (found->second.empty()) {
      queues_.erase(found);
    }
  }
}

void UpcomingSubscriptions::forget(ConnId conn) {
  while (queues_.contains(conn)) {
    end(conn);
  }
}

// A command that has not begun although it is first was refused.
void UpcomingSubscriptions::tick() {
  for (auto next = queues_.begin(); next != queues_.end();) {
    const auto& [conn, queue] = *next++;
    if (!queue.front().has_begun) {
      forget(conn);
    }
  }
}

void UpcomingSubscriptions::stop_holding(Upcoming& upcoming) {
  if (!std::exchange(upcoming.start, std::nullopt)) {
    return;
  }
  for (const auto& name : upcoming.names) {
    auto& waiting = table_.find_or_add(upcoming.form.kind, name);
    waiting.erase(waiting.lower_bound(upcoming.session->id));  // it is its connection's oldest
    if (waiting.empty()) {
      table_.erase(upcoming.form.kind, name);
    }
  }
}

}  // namespace kvorum::node
