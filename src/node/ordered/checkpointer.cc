#include "node/ordered/checkpointer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "model/meta.h"
#include "raft/message.h"

namespace kvorum::node {
namespace {

// So much log that a restart would apply again calls for an early checkpoint.
constexpr std::size_t kCheckpointLogBytes = std::size_t{128} << 20;

// A follower needs all entries that are written while it receives a snapshot.
constexpr std::uint64_t kTransferLogFactor = 16;

constexpr std::size_t kScarceLogBytes = std::size_t{1} << 20;  // the same while the disk is full

// So does this part of the rows' memory if there is no room: what the disk does not know yet cannot
// leave memory.
constexpr std::size_t kDirtyPart = 8;
constexpr std::size_t kMinDirtyBytes = std::size_t{32} << 10;

constexpr Duration kMaxEvictionPause = 200ms;
constexpr Duration kPostponement = 10ms;  // while other checkpoints wait for the disk

// With more changes than this many checkpoints take, writes slow down. One more limits them to 50
// MB a second, two more to half of that, and so on.
constexpr std::size_t kUnthrottledCheckpoints = 2;
constexpr Duration kDelayPerByte{20};

// A fraction of the interval that differs between nodes and between partitions. Multiples of the
// golden ratio are spread evenly however many there are.
Duration staggered(Duration interval, NodeId node, PartitionId partition) {
  constexpr std::int64_t kSteps = 1024;
  constexpr std::int64_t kGolden = 633;
  const auto number = std::int64_t{node.value()} + 7 * std::int64_t{partition.value()};
  return interval - interval / kSteps * (number * kGolden % kSteps);
}

}  // namespace

Result<void> Checkpointer::open(const store::Store& store) {
  const auto extent = store.log(state_.id);
  if (!extent) {
    return tl::unexpected(extent.error());
  }
  const auto applied = state_.machine->applied();
  durable_applied_ = applied;
  timer_.set(runtime_.now().mono +
             staggered(runtime_.options().checkpoint_interval, runtime_.self(), state_.id));
  const auto behind = [&](Index index) {
    return store.log_bytes(state_.id, index.next(), applied);
  };
  log_bytes_ = behind(extent->base);
  if (extent->base < applied) {
    marks_.push_back({extent->base, extent->base_term, 0});
  }
  if (log_bytes_ > runtime_.options().log_keep_bytes) {
    auto last = extent->base;  // that has so much behind it
    for (auto end = applied; last.next() < end;) {
      const Index middle(last.value() + (end - last) / 2);
      (behind(middle) >= runtime_.options().log_keep_bytes ? last : end) = middle;
    }
    const auto term = store.term_at(state_.id, last);
    if (!term) {
      return tl::unexpected(term.error());
    }
    marks_.push_back({last, *term, log_bytes_ - behind(last)});
  }
  marks_.push_back({applied, state_.machine->applied_term(), log_bytes_});
  return {};
}

// Chunks count half: few changes make many bytes, which are copied faster than short records.
std::size_t Checkpointer::dirty_weight() const {
  return state_.machine->dirty_bytes() - state_.machine->dirty_chunk_bytes() / 2;
}

bool Checkpointer::has_much_to_write() const {
  const auto& machine = *state_.machine;
  const auto dirty = machine.dirty_bytes();
  const auto plan = memory_.plan();
  return dirty_weight() >= plan.checkpoint_bytes ||
         replay_.bytes() >= (disk_.is_low() ? kScarceLogBytes : kCheckpointLogBytes) ||
         replay_.should_shrink(plan.replay_bytes) ||
         (dirty >= kMinDirtyBytes + machine.memory_bytes() / kDirtyPart &&
          memory_.available_to(state_.id) == 0);
}

void Checkpointer::begin_if_due(bool allowed, Now now) {
  const bool is_needed = has_much_to_write() || newest() < checkpoint_wanted_;
  const bool is_crowded = writing_.total() >= memory_.plan().writing_bytes;
  if (writer_ && writer_->is_stuck(now.mono) && allowed && newest() < state_.machine->applied()) {
    writing_.set(writing_.bytes() + state_.machine->dirty_bytes());
    return begin(writer_->take_unwritten(), now);
  }
  if (writer_) {
    // No value is evicted until it is written.
    if (is_needed || is_crowded || memory_.available_to(state_.id) == 0) {
      writer_->hurry();
    }
    return;
  }
  if (!is_needed && !timer_.is_due(now.mono)) {
    return;
  }
  const bool is_requested = timer_.is_due(now.mono) || newest() < checkpoint_wanted_;
  if (!is_requested && now.mono < evict_until_ && memory_.available_to(state_.id) == 0) {
    return timer_.set(std::min(timer_.at(), evict_until_));
  }
  timer_.set(now.mono + runtime_.options().checkpoint_interval);
  if (!allowed || state_.machine->applied() == durable_applied_) {
    return;
  }
  if (state_.id != kMetaPartition && is_crowded) {
    timer_.set(now.mono + kPostponement);
    return;
  }
  const auto dirty = state_.machine->dirty_bytes();
  if (!disk_.has_room(dirty)) {  // the log keeps the changes until there is space
    return;
  }
  writing_.set(dirty);
  begin({}, now);
}

void Checkpointer::begin(store::Batch unwritten, Now now) {
  replay_.set(0);
  writer_.emplace(runtime_, disk_, state_, on_timer_, std::move(unwritten));
  began_at_ = now.mono;
  state_.first_record.reset();
  marks_.push_back({state_.machine->applied(), state_.machine->applied_term(), log_bytes_});
}

Index Checkpointer::on_written() {
  CHECK(writer_.has_value());
  const auto index = writer_->index();
  durable_applied_ = std::max(durable_applied_, index);
  writer_.reset();
  const auto now = runtime_.now().mono;
  evict_until_ = now + std::min(now - began_at_, kMaxEvictionPause);
  writing_.set(0);
  return index;
}

Duration Checkpointer::write_delay(const Entry& entry) const {
  if (!writer_) {
    return {};
  }
  const auto limit = memory_.plan().checkpoint_bytes;
  const auto backlog = dirty_weight();
  const auto excess = backlog - std::min(backlog, kUnthrottledCheckpoints * limit);
  const auto delayed_bytes = entry.byte_size() * excess / limit;
  return kDelayPerByte * static_cast<std::int64_t>(delayed_bytes);
}

bool Checkpointer::is_overrun() const {
  return dirty_weight() >= kUnthrottledCheckpoints * memory_.plan().checkpoint_bytes &&
         writing_.total() > 0 && !disk_.is_low() && memory_.is_overrun();
}

void Checkpointer::on_state_replaced() {
  durable_applied_ = state_.machine->applied();
  replay_.set(0);
  marks_.assign(1, {durable_applied_, state_.machine->applied_term(), log_bytes_});
}

void Checkpointer::trim_log_cache(raft::Raft& raft) {
  const auto limit = memory_.plan().log_cache_bytes;
  const auto excess = log_cache_.total() - std::min(log_cache_.total(), limit);
  const auto keep = log_cache_.bytes() - std::min(log_cache_.bytes(), excess);
  log_cache_.set(raft.trim_window(log_cache_.should_shrink(limit) ? keep : limit));
}

std::optional<raft::Compacted> Checkpointer::compact(store::Batch& batch) {
  const auto factor = runtime_.now().mono < transfer_until_ ? kTransferLogFactor : 1;
  const auto keep = disk_.is_low() ? 0 : factor * runtime_.options().log_keep_bytes;
  std::size_t cut = 0;
  for (std::size_t i = 1; i < marks_.size(); ++i) {
    if ((marks_[i].applied <= durable_applied_ || KVORUM_MUTANT(kTruncateEarly)) &&
        log_bytes_ - marks_[i].log_bytes >= keep) {
      cut = i;
    }
  }
  if (cut == 0) {
    return std::nullopt;
  }
  const auto& mark = marks_[cut];
  batch.operations.push_back(store::CompactLog{state_.id, mark.applied.next(), mark.term});
  const raft::Compacted compacted{mark.applied.next(), mark.term};
  marks_.erase(marks_.begin(), marks_.begin() + static_cast<std::ptrdiff_t>(cut));
  return compacted;
}

}  // namespace kvorum::node
