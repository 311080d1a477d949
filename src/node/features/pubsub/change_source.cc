#include "node/features/pubsub/change_source.h"

#include <algorithm>
#include <utility>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

ChangeSource::ChangeSource(Partitions& partitions, const GroupDirectory& groups, Relay& relay)
    : partitions_(partitions), groups_(groups), relay_(relay) {
  relay.on_change_receiver([this] { announce(); });
}

void ChangeSource::follow(const Partition& partition) {
  const auto id = partition.id();
  if (partition.raft().role() == raft::Role::kLeader && groups_.placement_number(id) != 0) {
    sources_.try_emplace(id, Source{partition.machine().applied()}).first->second.led =
        partition.raft().term();
  }
}

void ChangeSource::announce() {
  for (const auto& [id, partition] : partitions_) {
    follow(*partition);
  }
  for (const auto& [id, source] : sources_) {
    send(id, {source.sent, source.sent});
  }
}

// A former leader continues to the end of its term, where the ranges of the next one have begun.
void ChangeSource::flush() {
  if (sources_.empty()) {
    return;
  }
  partitions_.ready().each([this](Partition& partition) {
    const auto found = sources_.find(partition.id());
    if (found == sources_.end() || !is_between_entries(partition)) {
      return;
    }
    auto& source = found->second;
    if (const auto applied = partition.machine().applied(); applied > source.sent) {
      auto range = std::exchange(source.unsent, {});
      range.after = source.sent;
      range.through = applied;
      send(partition.id(), range);
    }
    source = {partition.machine().applied(), source.led};
    if (partition.machine().applied_term() > source.led) {
      sources_.erase(found);
    }
  });
}

void ChangeSource::tick(LagMonitor& monitor, Instant now) {
  if (!relay_.has_change_receivers()) {
    return sources_.clear();
  }
  std::erase_if(sources_,
                [this](const auto& entry) { return partitions_.find(entry.first) == nullptr; });
  for (const auto& [id, partition] : partitions_) {
    follow(*partition);
    const auto source = sources_.find(id);
    if (source != sources_.end() && partition->raft().role() == raft::Role::kLeader &&
        monitor.poll(*partition, now) == Duration()) {
      send(id, {source->second.sent, source->second.sent, true});
    }
  }
}

bool ChangeSource::is_handing_over() const {
  return std::ranges::any_of(sources_, [this](const auto& entry) {
    const auto* const partition = partitions_.find(entry.first);
    return partition != nullptr && partition->raft().role() != raft::Role::kLeader;
  });
}

void ChangeSource::on_key_changed(PartitionId partition, ByteView key) { add(partition, key); }

void ChangeSource::on_flush(PartitionId partition) { add(partition, std::nullopt); }

void ChangeSource::add(PartitionId id, std::optional<ByteView> key) {
  const auto found = sources_.find(id);
  const auto* const partition = partitions_.find(id);
  if (found == sources_.end() || partition == nullptr) {
    return;
  }
  auto& source = found->second;
  source.unsent_bytes += sizeof(ChangedKey) + key.value_or(ByteView()).size();
  if (!key || source.unsent_bytes > kMaxRangeBytes) {
    source = {source.sent, source.led};
    source.unsent.flushed_at = partition->machine().applied();
    return;
  }
  if (partition->applier().writer() && !source.command_begin) {
    source.command_begin = source.unsent.changes.size();
  }
  source.unsent.changes.push_back({Bytes(*key), end_of_entry(partition->machine().applied())});
}

void ChangeSource::after_command(PartitionId partition, LogPosition logged_at,
                                 Version /*version*/) {
  const auto found = sources_.find(partition);
  if (found == sources_.end()) {
    return;
  }
  auto& changes = found->second.unsent.changes;
  for (auto i = std::exchange(found->second.command_begin, {}).value_or(changes.size());
       i < changes.size(); ++i) {
    changes[i].logged_at = logged_at;
    changes[i].is_exact = true;
  }
}

void ChangeSource::send(PartitionId id, const ChangedRange& range) {
  const auto payload = encode_message(range);
  relay_.send_changes(
      {.type = RelayRecord::Type::kChanges, .payload = payload, .partition = id.value()},
      [&](NodeId node) { return groups_.residence(id, node) != Residence::kResident; });
}

}  // namespace kvorum::node
