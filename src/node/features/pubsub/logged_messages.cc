#include "node/features/pubsub/logged_messages.h"

#include <fmt/format.h>

#include <utility>

#include "model/cluster/meta.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

template <class Visit>
void LoggedMessages::each_notification(PartitionId partition, const kv::KeyEvent& event,
                                       Visit visit) const {
  const auto* keyspace = is_enabled(event.type) ? metadata_.keyspace_of(partition) : nullptr;
  if (keyspace == nullptr) {
    return;
  }
  if ((classes_ & kKeyspaceChannel) != 0) {
    const auto channel = fmt::format("__keyspace@{}__:{}", keyspace->id.value(), event.key);
    visit(Publication{TopicKind::kChannel, channel, event.name});
  }
  if ((classes_ & kEventChannel) != 0) {
    const auto channel = fmt::format("__keyevent@{}__:{}", keyspace->id.value(), event.name);
    visit(Publication{TopicKind::kChannel, channel, event.key});
  }
}

void LoggedMessages::tick(Instant now) {
  local_.upcoming().each([now](UpcomingSubscription& one) { one.start->update(now); });
  for (auto& [conn, start] : early_) {
    start.update(now);
  }
  std::erase_if(early_, [](const auto& entry) { return entry.second.is_reached(); });
}

void LoggedMessages::on_miss(ConnId reader, PartitionId partition, ByteView key) {
  each_notification(partition, {kMissEvents, "keymiss", key}, [&](const Publication& message) {
    relay_.publish(message);
    local_.hold(message, {true, reader});
    enqueue(message, true);
  });
}

void LoggedMessages::flush() {
  if (!loss_reason_.empty()) {
    local_.disconnect_all(std::exchange(loss_reason_, {}));
  }
  if (!in_doubt_.empty()) {
    local_.disconnect(std::exchange(in_doubt_, {}),
                      "they subscribed while this node was behind in a log with messages");
  }
  if (!has_pending()) {
    return;
  }
  const auto records = pending_.take();
  RelayRecord record;
  for (Reader reader(records); decode(reader, record);) {
    local_.deliver({record.kind, record.name, record.payload}, record.number != 0);
  }
  relayed_.flush();
}

bool LoggedMessages::has_delivered(PartitionId id, Index index) const {
  const auto* partition = partitions_.find(id);
  if (partition == nullptr || !partition->follows_log()) {
    return id < metadata_.keyspaces().next_partition && !metadata_.is_reserved(id);
  }
  const auto applied = partition->machine().applied();
  return applied > index || (applied == index && !partition->is_locked());
}

bool LoggedMessages::observes(PartitionId partition) const {
  return partition != kMetaPartition &&
         (!local_.empty() || relay_.has_subscribers() || writes_.contains(partition));
}

void LoggedMessages::on_publish(PartitionId partition, ByteView channel, ByteView payload,
                                bool sharded) {
  add(partition, {sharded ? TopicKind::kShard : TopicKind::kChannel, channel, payload});
}

void LoggedMessages::before_write(PartitionId partition, const Command& command,
                                  const kv::Table& table) {
  if (is_enabled(kv::kWriteEvents)) {
    writes_.insert_or_assign(partition, kv::WriteEvents(command, table, classes_));
  }
}

void LoggedMessages::on_key_changed(PartitionId partition, ByteView key) {
  if (const auto write = writes_.find(partition); write != writes_.end()) {
    write->second.on_key_changed(key);
  }
}

void LoggedMessages::after_write(PartitionId partition, const Command& command,
                                 const kv::Table& table) {
  if (auto write = writes_.extract(partition)) {
    for (const auto& event : write.mapped().finish(command, table)) {
      on_event(partition, event);
    }
  }
}

void LoggedMessages::on_event(PartitionId partition, const kv::KeyEvent& event) {
  if (const auto write = writes_.find(partition); write != writes_.end()) {
    return write->second.on_event(event);
  }
  each_notification(partition, event, [&](const Publication& message) { add(partition, message); });
}

void LoggedMessages::on_state_replaced(PartitionId partition) {
  writes_.erase(partition);
  const auto* replica = partitions_.find(partition);
  const bool was_relayed = relayed_.forget(partition);
  if (partition != kMetaPartition && !was_relayed && replica != nullptr &&
      !replica->is_incomplete() && replica->machine().applied()) {
    loss_reason_ = "a snapshot replaced log entries that may have held messages";
  }
}

void LoggedMessages::add(PartitionId partition, const Publication& message) {
  const auto* replica = partitions_.find(partition);
  if (replica != nullptr && RelayedLogs::covers(*replica)) {
    return relayed_.add(*replica, message);
  }
  if (replica == nullptr || !replica->follows_log()) {
    return;  // an incomplete replica applies old entries
  }
  const auto index = replica->machine().applied();
  relay_.on_logged(message, partition, index);
  if (!local_.upcoming().empty()) {
    local_.hold(message, {slots_.owns_applied_entry(partition), replica->applier().writer(),
                          partition, index});
  }
  if (local_.count(message) == 0) {
    return;
  }
  if (!early_.empty()) {
    local_.table().match(message, [&](TopicKind, ByteView, const auto& receivers) {
      for (const auto* session : receivers) {
        if (const auto early = early_.find(session->id);
            early != early_.end() && !early->second.is_reached(partition)) {
          in_doubt_.insert(session->id);
        }
      }
    });
  }
  enqueue(message, slots_.owns_applied_entry(partition));
}

void LoggedMessages::enqueue(const Publication& message, bool is_own) {
  if (pending_.is_full()) {
    loss_reason_ = "too many messages were published at once";
    return;
  }
  pending_.add({RelayRecord::Type::kMessage, message.kind, message.channel, message.payload,
                is_own ? 1U : 0U});
}

}  // namespace kvorum::node
