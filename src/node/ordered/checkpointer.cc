#include "node/ordered/checkpointer.h"

#include <algorithm>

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

constexpr Duration kPostponement = 10ms;  // while other checkpoints wait for the disk

}  // namespace

Result<void> Checkpointer::open(const store::Store& store) {
  const auto extent = store.log(state_.id);
  if (!extent) {
    return tl::unexpected(extent.error());
  }
  const auto applied = state_.machine->applied();
  durable_applied_ = applied;
  timer_.set(runtime_.now().mono + runtime_.options().checkpoint_interval);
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

bool Checkpointer::has_much_to_write() const {
  const auto& machine = *state_.machine;
  const auto dirty = machine.dirty_bytes();
  const auto plan = memory_.plan();
  // Chunks count half: few changes make many bytes, which are copied faster than short records.
  return dirty - machine.dirty_chunk_bytes() / 2 >= plan.checkpoint_bytes ||
         replay_.bytes() >= (disk_.is_low() ? kScarceLogBytes : kCheckpointLogBytes) ||
         replay_.should_shrink(plan.replay_bytes) ||
         (dirty >= kMinDirtyBytes + machine.memory_bytes() / kDirtyPart &&
          memory_.available_to(state_.id) == 0);
}

bool Checkpointer::checkpoint(store::Batch& batch, bool allowed, Now now) {
  if (!is_due(now)) {
    return false;
  }
  timer_.set(now.mono + runtime_.options().checkpoint_interval);
  if (checkpointing_ || !allowed || state_.machine->applied() == durable_applied_) {
    return false;
  }
  if (state_.id != kMetaPartition && writing_.total() >= memory_.plan().writing_bytes) {
    timer_.set(now.mono + kPostponement);
    return false;
  }
  const auto dirty = state_.machine->dirty_bytes();
  if (!disk_.reserve(dirty)) {  // until there is room the log has what they are
    return false;
  }
  checkpointing_ = true;
  writing_.set(dirty);
  replay_.set(0);
  state_.machine->take_dirty(raft::encode(state_.config), batch);
  batch.sync =
      batch.sync || state_.id == kMetaPartition;  // user changes are confirmed on this basis
  state_.first_record.reset();
  marks_.push_back({state_.machine->applied(), state_.machine->applied_term(), log_bytes_});
  return true;
}

void Checkpointer::on_written(Index index) {
  durable_applied_ = std::max(durable_applied_, index);
  checkpointing_ = false;
  writing_.set(0);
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
    if (marks_[i].applied <= durable_applied_ && log_bytes_ - marks_[i].log_bytes >= keep) {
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
