#include "node/ordered/checkpointer.h"

#include <algorithm>

#include "model/meta.h"
#include "raft/message.h"

namespace kvorum::node {
namespace {

// What calls for a checkpoint early: so much of changed rows, or of log that a restart would apply
// again. Chunks count half: one that changes is written as a whole, so few changes make many bytes,
// which are copied faster than those of short rows.
constexpr std::size_t kCheckpointBytes = std::size_t{32} << 20;

constexpr std::size_t kCheckpointLogBytes = std::size_t{128} << 20;

constexpr std::size_t kScarceLogBytes = std::size_t{1} << 20;  // the same while the disk is full

// So does this part of the rows' memory if there is no room: what the disk does not know yet cannot
// leave memory.
constexpr std::size_t kDirtyPart = 8;

}  // namespace

Result<void> Checkpointer::open(const store::Store& store) {
  const auto extent = store.log(state_.id);
  if (!extent) {
    return tl::unexpected(extent.error());
  }
  const auto applied = state_.machine->applied();
  durable_applied_ = applied;
  checkpoint_at_ = runtime_.now().mono + runtime_.options().checkpoint_interval;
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

bool Checkpointer::checkpoint(store::Batch& batch, bool allowed, Now now) {
  const auto dirty = state_.machine->dirty_bytes();
  const bool much = dirty - state_.machine->dirty_chunk_bytes() / 2 >= kCheckpointBytes ||
                    log_bytes_ - marks_.back().log_bytes >= kCheckpointLogBytes ||
                    (dirty >= state_.machine->memory_bytes() / kDirtyPart &&
                     memory_.available_to(state_.id) == 0) ||
                    (disk_.is_low() && log_bytes_ - marks_.back().log_bytes >= kScarceLogBytes);
  if (now.mono < checkpoint_at_ && !much && durable_applied_ >= checkpoint_wanted_) {
    return false;
  }
  checkpoint_at_ = now.mono + runtime_.options().checkpoint_interval;
  if (checkpointing_ || !allowed || state_.machine->applied() == durable_applied_ ||
      !disk_.reserve(dirty)) {  // until there is room the log has what they are
    return false;
  }
  state_.machine->take_dirty(raft::encode(state_.config), batch);
  batch.sync =
      batch.sync || state_.id == kMetaPartition;  // user changes are confirmed on this basis
  state_.first_record.reset();
  marks_.push_back({state_.machine->applied(), state_.machine->applied_term(), log_bytes_});
  checkpointing_ = true;
  return true;
}

void Checkpointer::on_written(Index index) {
  durable_applied_ = std::max(durable_applied_, index);
  checkpointing_ = false;
}

void Checkpointer::on_state_replaced() {
  durable_applied_ = state_.machine->applied();
  marks_.assign(1, {durable_applied_, state_.machine->applied_term(), log_bytes_});
}

std::optional<raft::Compacted> Checkpointer::compact(store::Batch& batch) {
  const auto keep = disk_.is_low() ? 0 : runtime_.options().log_keep_bytes;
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
