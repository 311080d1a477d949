#include "node/features/pubsub/remote_tracking.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/mutant.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::node {
namespace {

// The position of the connection's first request, if that is a logged write.
std::optional<LogPosition> position_written_by(const Session& session,
                                               const ReplyPosition& position) {
  const bool is_logged = session.queue.front().request->access == Request::Access::kWrite &&
                         position.path == Path::kLog &&
                         position.logged_at.index() == position.index;
  return is_logged ? std::optional(position.logged_at) : std::nullopt;
}

// Whether the reply to the connection's first request may be older than that change.
bool precedes_change(const Session& session, const ReplyPosition& position, LogPosition change) {
  if (change.index() != position.index) {
    return change.index() > position.index;
  }
  if (const auto own = position_written_by(session, position)) {
    return change > *own || (change == *own && !session.pubsub.tracking.no_loop);
  }
  // A read that is pipelined with a write can run in the middle of the write's entry.
  return position.path == Path::kLog ||
         std::any_of(session.queue.begin(), session.queue.end(), [](const Pending& pending) {
           return pending.request->access == Request::Access::kWrite;
         });
}

}  // namespace

void ChangeHistory::add(ByteView key, LogPosition logged_at) {
  slots_.resize(kSlots);
  auto& slot = slots_[checksum(key) % kSlots];
  slot = std::max(slot, logged_at);
}

LogPosition ChangeHistory::last_change(ByteView key) const {
  return slots_.empty() ? floor_ : std::max(floor_, slots_[checksum(key) % kSlots]);
}

RemoteTracking::RemoteTracking(const Deps& deps)
    : deps_(deps), charge_(deps.memory.shared(), MemoryKind::kTracking) {
  deps.relay.on_changes([this](const RelayRecord& record) { receive(record); });
}

bool RemoteTracking::update() {
  if (deps_.tracking.forwarding_clients() > 0) {
    if (!wanted_since_) {
      wanted_since_ = checked_at_ = deps_.runtime.now().mono;
    }
  } else if (wanted_since_ || !local_.empty()) {
    wanted_since_.reset();
    relays_.clear();
    local_.clear();
    charge_.set(0);
  }
  return wanted_since_.has_value();
}

const Partition* RemoteTracking::replica_of(PartitionId id) const {
  const auto* const replica = deps_.partitions.find(id);
  const bool serves = replica != nullptr &&
                      (replica->is_resident() || replica->raft().role() == raft::Role::kLeader);
  return serves ? replica : nullptr;
}

RemoteTracking::ChangeRelay* RemoteTracking::relay_of(PartitionId id) {
  const auto found = relays_.find(id);
  return found != relays_.end() && replica_of(id) == nullptr ? &found->second : nullptr;
}

std::vector<PartitionId> RemoteTracking::missing_relays() const {
  std::vector<PartitionId> missing;
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (!keyspace.is_placed()) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      if (!relays_.contains(id) && replica_of(id) == nullptr) {
        missing.push_back(id);
      }
    }
  }
  return missing;
}

bool RemoteTracking::await_relays(ConnId conn) {
  const auto has_leader = [this](PartitionId id) { return deps_.groups.is_available(id); };
  if (!update() || deps_.runtime.now().mono - *wanted_since_ >= Tracking::kMaxLag ||
      std::ranges::none_of(missing_relays(), has_leader)) {
    return true;
  }
  waiters_.insert(conn);
  return false;
}

void RemoteTracking::receive(const RelayRecord& record) {
  const PartitionId id(record.partition);
  const auto range = decode_message<ChangedRange>(record.payload);
  if (!range || !wanted_since_ || !deps_.metadata.is_placed(id) || replica_of(id) != nullptr) {
    return;
  }
  const auto now = deps_.runtime.now().mono;
  if (const auto old = relays_.find(id);
      old != relays_.end() && range->after > old->second.position) {
    drop(old);
  }
  const auto [entry, is_new] =
      relays_.try_emplace(id, ChangeRelay{range->after, ChangeHistory(range->after), now});
  auto& relay = entry->second;
  if (is_new && !KVORUM_MUTANT(kCacheOverGap)) {
    deps_.tracking.invalidate_broadcast();
  }
  if (range->flushed_at > relay.position) {
    relay.history.add_flush(range->flushed_at);
    deps_.tracking.invalidate_all();
  }
  for (const auto& change : range->changes) {
    if (change.logged_at.index() > relay.position) {  // the ranges of two leaders overlap
      relay.history.add(change.key, change.logged_at);
      deps_.tracking.on_remote_change(id, change.key,
                                      change.is_exact ? change.logged_at : LogPosition());
    }
  }
  if (range->through >= relay.position) {
    relay.position = range->through;
    relay.confirmed_at = range->is_heartbeat ? now : relay.confirmed_at;
  }
  wake_waiters();
}

RemoteTracking::Relays::iterator RemoteTracking::drop(Relays::iterator relay) {
  if (!KVORUM_MUTANT(kCacheOverGap)) {
    relay->second.is_used ? deps_.tracking.invalidate_all() : deps_.tracking.invalidate_broadcast();
  }
  return relays_.erase(relay);
}

void RemoteTracking::forget_dropped() {
  std::erase_if(relays_, [this](const auto& one) { return deps_.metadata.is_dropped(one.first); });
}

void RemoteTracking::tick() {
  const auto now = deps_.runtime.now().mono;
  for (auto relay = relays_.begin(); relay != relays_.end();) {
    relay = now - relay->second.confirmed_at >= Tracking::kMaxLag ? drop(relay) : std::next(relay);
  }
  // Other connections may still read such a partition, through another of its replicas.
  if (wanted_since_ && now - checked_at_ >= Tracking::kMaxLag && !KVORUM_MUTANT(kCacheOverGap)) {
    checked_at_ = now;
    if (!missing_relays().empty()) {
      deps_.tracking.invalidate_broadcast();
    }
  }
  std::erase_if(local_, [this](const auto& entry) { return replica_of(entry.first) == nullptr; });
  std::size_t bytes = 0;
  for (const auto& [id, relay] : relays_) {
    bytes += kTreeNodeBytes<Relays::value_type> + relay.history.memory_bytes();
  }
  for (const auto& [id, history] : local_) {
    bytes += kTreeNodeBytes<ChangeHistory> + history.memory_bytes();
  }
  charge_.set(bytes);
  wake_waiters();
}

void RemoteTracking::wake_waiters() {
  for (const auto conn : std::exchange(waiters_, {})) {
    deps_.runtime.wake(conn);
  }
}

bool RemoteTracking::admits(Session& session, std::span<const ReplyPosition> positions) {
  for (const auto& position : positions) {
    const auto* const relay = position.path != Path::kNone ? relay_of(position.partition) : nullptr;
    if (relay != nullptr && relay->position < position.index) {
      waiters_.insert(session.id);
      return false;
    }
  }
  for (const auto& position : positions) {
    if (session.pubsub.tracking.no_loop && position.path != Path::kNone) {
      deps_.tracking.release_withheld(session, position.partition, position.index,
                                      position_written_by(session, position));
    }
  }
  const auto& reads = session.queue.front().request->reads;
  if (reads != nullptr && reads->tracked) {
    positions_[session.id].assign(positions.begin(), positions.end());
  }
  return true;
}

void RemoteTracking::on_read(const Session& session, const Request& request) {
  std::vector<ReplyPosition> positions;
  // A blocked read is answered in the middle of another connection's entry.
  if (auto found = positions_.extract(session.id); found && !request.is_blocking()) {
    positions = std::move(found.mapped());
  }
  const auto* const keyspace =
      positions.empty() ? nullptr : deps_.metadata.keyspace_of(positions.front().partition);
  for (const auto key : unpack(request.reads->keys)) {
    const auto position = keyspace == nullptr
                              ? positions.end()
                              : std::ranges::find(positions, keyspace->partition_of(slot_of(key)),
                                                  &ReplyPosition::partition);
    track(session, position != positions.end() ? *position : ReplyPosition{}, key);
  }
}

void RemoteTracking::track(const Session& session, const ReplyPosition& position, ByteView key) {
  const auto id = position.partition;
  const bool has_replied = position.path != Path::kNone;
  const ChangeHistory* history = nullptr;
  std::optional<PartitionId> monitored;
  if (auto* const relay = has_replied ? relay_of(id) : nullptr) {
    relay->is_used = true;
    history = &relay->history;
  } else if (const auto* const replica = has_replied ? replica_of(id) : nullptr) {
    monitored = id;
    history = &local_.try_emplace(id, replica->machine().applied()).first->second;
  }
  const bool outdated =
      history == nullptr || (precedes_change(session, position, history->last_change(key)) &&
                             !KVORUM_MUTANT(kCacheOvertakenReply));
  const ByteView keys[] = {key};
  deps_.tracking.on_read(session, monitored, keys, outdated);
}

void RemoteTracking::on_key_changed(PartitionId partition, ByteView key) {
  const auto history = local_.find(partition);
  if (const auto* const replica = deps_.partitions.find(partition);
      replica != nullptr && history != local_.end()) {
    history->second.add(key, end_of_entry(replica->machine().applied()));
  }
}

}  // namespace kvorum::node
