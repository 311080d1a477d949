#include "node/features/backup/capture.h"

#include "kv/storage/feed_state.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

Capture::Capture(const Partitions& partitions, MarkerGate& gate, std::uint64_t marker,
                 const std::vector<PartitionId>& ids, Instant now)
    : partitions_(partitions),
      gate_(gate),
      marker_(marker),
      unopened_(ids.begin(), ids.end()),
      missing_cursors_(unopened_.size()) {
  for (const auto id : ids) {
    pending_.emplace(id, false);
  }
  gate.hold(marker, unopened_, now + kTimeout);
}

Result<void> Capture::drain(Output& out) {
  for (auto next = unopened_.begin(); next != unopened_.end();) {
    auto* const partition = partitions_.find(*next++);
    if (partition == nullptr) {
      return fail(ErrorCode::kBusy, "the keyspaces changed meanwhile");
    }
    advance(*partition, out);
  }
  return {};
}

void Capture::advance(Partition& partition, Output& out) {
  const auto id = partition.id();
  if (pending_.contains(id) && partition.waits_at_marker(marker_)) {
    const auto& machine = partition.machine();
    if (partition.checkpointer().newest() == machine.applied()) {
      auto& captured = captured_[id];
      captured.record.applied = machine.applied();
      const auto& digests = partition.checkpointer().newest_digests();
      captured.state_digest = digests.state;
      captured.check = std::make_shared<ScanCheck>(id, digests);
      if (const auto* feed = machine.feed()) {
        captured.feed_key = feed->key;
      }
      captured.keys = machine.size() - (captured.feed_key ? 1 : 0);
      gate_.release(marker_, id);
      pending_.erase(id);
    } else if (!std::exchange(pending_[id], true)) {
      partition.request_checkpoint();
    }
  }
  // In the iteration in which a checkpoint is reported as written, so before the next one can be.
  if (!pending_.contains(id) &&
      partition.checkpointer().durable_applied() >= captured_.at(id).record.applied) {
    out.disk.emplace_back(CursorJob{marker_, id});
    unopened_.erase(id);
  }
}

Result<void> Capture::on_cursor(CursorDone done) {
  auto& captured = captured_.at(done.job.partition);
  CHECK(captured.cursor == nullptr, "a partition is captured twice");
  const auto& cursor = done.job.cursor;
  const auto record = cursor != nullptr && cursor->partition_record()
                          ? kv::Machine::decode(*cursor->partition_record())
                          : std::nullopt;
  if (!record || record->applied != captured.record.applied) {
    return fail(ErrorCode::kBusy, "a snapshot replaced this node's data meanwhile");
  }
  captured.record = *record;
  captured.record.config.clear();
  captured.record.digest.reset();  // a backup has it beside the record, at every cluster version
  captured.cursor = std::move(done.job.cursor);
  --missing_cursors_;
  return {};
}

void Capture::close(Output& out) {
  for (auto& [id, captured] : captured_) {
    if (captured.cursor != nullptr) {
      out.fetches.emplace_back(CursorJob{CursorJob::kClose, id, std::move(captured.cursor)});
    }
  }
}

bool Capture::is_blocked() const {
  return std::ranges::any_of(pending_, [this](const auto& one) {
    const auto* const partition = partitions_.find(one.first);
    return partition != nullptr && partition->is_locked();
  });
}

}  // namespace kvorum::node
