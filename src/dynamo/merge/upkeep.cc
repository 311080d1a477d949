// When a replica collects garbage in mergeable records (docs/internals/merging.md).
#include <algorithm>

#include "dynamo/merge/records.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {
namespace {

// Any replica could collect, but one is enough.
bool is_collector(const Partition& partition) {
  const NodeId self = partition.self->id.node;
  const auto& replicas = partition.config.replicas;
  const auto first = std::find_if(replicas.begin(), replicas.end(), [&](NodeId node) {
    return node == self || partition.waits_for(node);
  });
  return first != replicas.end() && *first == self &&
         partition.config.phase == MovePhase::kStable && partition.scan.may_drop();
}

}  // namespace

Stability Records::stability(const Partition& partition) const {
  const auto is_retired = [this, &partition](const Context::Seen& seen) {
    const NodeId node = seen.replica.node;
    if (has_node(self_.retired, node) && !partition.has_replica(node)) {
      return partition.stable.limit().covers(Dot{seen.replica, seen.counter});
    }
    // In a causal keyspace, the entry may stand for a write in another partition.
    return partition.stable.limit().of(seen.replica) == kClosed &&
           (!partition.config.causal || self_.is_closed(seen.replica));
  };
  // A partitioned replica cannot know that it was fenced, so the role of folding never passes on.
  return {partition.stable.limit(), is_retired, partition.config.replicas.front() == self_.id.node,
          passed_everywhere(partition).value_or(WallMs())};
}

// Another replica may have renewed the key in time, so this one must have all that the others wrote
// until it expired. Their later writes remove what they see first.
std::optional<WallMs> Records::passed_everywhere(const Partition& partition) const {
  if (self_.clock_source != ClockSource::kLeader) {
    return std::nullopt;
  }
  Instant heard = self_.now.mono;
  for (const auto& [node, pair] : partition.pairs) {
    if (partition.waits_for(node)) {
      if (!pair.finished) {
        return std::nullopt;
      }
      heard = std::min(heard, *pair.finished);
    }
  }
  const std::int64_t age_ms = (self_.now.mono - heard) / 1ms;
  return self_.clock.reached_by_all() + -age_ms;
}

bool Records::is_purgeable(const Partition& partition, const Row& row) const {
  const auto& deadline = row.siblings.front().deadline;
  return deadline && partition.stable.limit().covers(row.context) &&
         deadline <= passed_everywhere(partition);
}

RecordKind::Upkeep Records::examine(Partition& partition, ByteView key, const Row& row) {
  LargeRecord* large = partition.table.large_of(key);
  const bool is_stable = partition.stable.cut().covers(row.context);
  if (!is_stable && partition.config.placement != 0) {
    partition.actors.note(row.context);  // some may have left since
  }
  const bool is_cold = row.cold();
  if (row.siblings.empty() ||
      (large == nullptr && !is_cold && row.siblings.front().value.empty())) {
    return is_stable ? Upkeep::kDrop : Upkeep::kLater;
  }
  bool waits = false;
  if (large != nullptr && large->has_history()) {
    waits = !is_stable;
    if (is_stable) {
      large->drop_history();
      partition.table.count_large(*large);
    }
  }
  if (is_collector(partition)) {
    if (is_purgeable(partition, row)) {
      return Upkeep::kCollect;
    }
    auto garbage = MergeRecord::Garbage::kNone;
    if (large != nullptr) {
      garbage = large->record.find_garbage(stability(partition));
    } else if (!is_cold && ours_.load(row)) {
      garbage = ours_.find_garbage(stability(partition));
    }
    if (garbage == MergeRecord::Garbage::kNow) {
      return Upkeep::kCollect;
    }
    waits = waits || garbage == MergeRecord::Garbage::kLater ||
            row.siblings.front().deadline.has_value() ||
            (partition.stable.names_former_writer(row.context) &&
             !partition.stable.limit().covers(row.context));
  }
  return waits ? Upkeep::kLater : Upkeep::kNone;
}

bool Records::collect(Partition& partition, ByteView key, Result& result, Bytes& patch) {
  const Row* row = partition.table.find(key);
  if (row == nullptr || row->siblings.empty() || !is_collector(partition)) {
    return false;
  }
  if (is_purgeable(partition, *row)) {
    const HybridTime stamp = row->siblings.front().stamp;
    ours_.load({row->context, {}});
    const Writer writer = begin_write(partition, ours_, stamp);
    ours_.write(Edit(), writer, self_.now.wall, nullptr);
    partition.scan.without_debt(
        [&] { end_write(partition, key, {ours_, nullptr, 0}, writer, result, patch); });
    return true;
  }
  if (row->cold()) {
    return false;
  }
  const Open opened = open(partition, key);
  const Stability stable = stability(partition);
  if (opened.record.find_garbage(stable) != MergeRecord::Garbage::kNow) {
    return false;
  }
  const Writer writer = begin_write(partition, opened.record, {});
  opened.record.collect(stable, writer, opened.large != nullptr ? &delta_ : nullptr);
  end_write(partition, key, opened, writer, result, patch);
  return true;
}

}  // namespace kvorum::dynamo
