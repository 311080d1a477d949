#include "node/control/split/child_copier.h"

#include <utility>
#include <variant>

#include "base/mutant.h"
#include "kv/machine/machine.h"
#include "kv/storage/chunks.h"

namespace kvorum::node {

ChildCopier::Pass ChildCopier::pass_of(ByteView key) {
  return key.starts_with(kv::kChunkType) ? Pass::kChunks : Pass::kKeys;
}

void ChildCopier::mirror(std::shared_ptr<const store::Checkpoint> checkpoint, Index applied) {
  checkpoint_ = KVORUM_MUTANT(kSplitNoMirror) ? nullptr : std::move(checkpoint);
  checkpoint_pass_ = Pass::kKeys;
  next_operation_ = 0;
  applied_ = applied;
}

Result<void> ChildCopier::read(const store::Store& store, std::size_t max_bytes) {
  was_overtaken_ = false;
  if (is_mirroring()) {
    continue_checkpoint(max_bytes);
    return {};
  }
  // A cursor that stayed open would return records that a checkpoint has replaced since.
  const auto rows = store.rows(parent_, generation_);
  const auto record = kv::Machine::decode(rows->partition_record().value_or(Bytes()));
  was_overtaken_ = !record || record->generation != generation_ || record->applied != applied_;
  if (!was_overtaken_) {
    continue_copy(*rows, max_bytes);
  }
  return rows->status();
}

store::Batch ChildCopier::take_batch() {
  store::Batch batch;
  for (auto& rows : changes_.take()) {
    batch.operations.emplace_back(std::move(rows));
  }
  return batch;
}

void ChildCopier::add(ByteView key, std::optional<ByteView> value) {
  if (status_) {
    status_ = changes_.add(key, value);
  }
}

void ChildCopier::continue_checkpoint(std::size_t max_bytes) {
  const auto add_in_pass = [this](ByteView key, std::optional<ByteView> value = std::nullopt) {
    if (pass_of(key) == checkpoint_pass_) {
      add(key, value);
    }
  };
  while (is_mirroring() && changes_.bytes() < max_bytes) {
    const auto& operations = checkpoint_->batch.operations;
    if (next_operation_ < operations.size()) {
      if (const auto* const rows = std::get_if<store::ChangeRows>(&operations[next_operation_])) {
        rows->changes.each(add_in_pass, add_in_pass);
      }
      ++next_operation_;
    } else if (std::exchange(checkpoint_pass_, Pass::kChunks) == Pass::kKeys) {
      next_operation_ = 0;
    } else {
      checkpoint_.reset();
    }
  }
}

void ChildCopier::continue_copy(store::RowCursor& rows, std::size_t max_bytes) {
  rows.seek(next_key_);
  while (status_ && !has_copied_all_) {
    if (rows.valid() && pass_of(rows.key()) == copy_pass_) {
      if (changes_.bytes() >= max_bytes) {
        next_key_ = rows.key();
        return;
      }
      add(rows.key(), rows.value());
      rows.next();
    } else if (copy_pass_ == Pass::kChunks) {
      has_copied_all_ = true;
    } else if (rows.valid()) {
      rows.seek(Bytes(1, kv::kChunkType + 1));
    } else {
      copy_pass_ = Pass::kChunks;
      rows.seek(Bytes(1, kv::kChunkType));
    }
  }
}

}  // namespace kvorum::node
