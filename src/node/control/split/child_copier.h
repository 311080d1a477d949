// Produces the writes that fill the children of one replica, on the reading thread: from the
// parent's stored records, and from the checkpoints that change them meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "kv/machine/divide.h"
#include "node/base/disk.h"
#include "store/store.h"

namespace kvorum::node {

class ChildCopier final : public StoreReader {
 public:
  // It begins with the parent's checkpoint at `applied`.
  ChildCopier(const kv::Division& division, Generation generation, Index applied)
      : parent_(division.parent),
        generation_(generation),
        applied_(applied),
        changes_(division, generation) {}

  // Takes the parent's next checkpoint, once that is written. Steps work on it first.
  void mirror(std::shared_ptr<const store::Checkpoint> checkpoint, Index applied);
  bool is_mirroring() const { return checkpoint_ != nullptr; }

  Result<void> read(const store::Store& store, std::size_t max_bytes) override;
  // The result of the last step. It must be written before the next one.
  store::Batch take_batch();
  // The last step read nothing, because the disk has a checkpoint that mirror() has not had.
  bool was_overtaken() const { return was_overtaken_; }
  bool has_copied_all() const { return has_copied_all_; }

  // After either of these, the children are of no use.
  bool has_moved_collection() const { return changes_.has_moved_collection(); }
  const Result<void>& status() const { return status_; }

 private:
  // Only its key tells which child gets a chunk, so all other records come first.
  enum class Pass : std::uint8_t { kKeys, kChunks };

  static Pass pass_of(ByteView key);
  void add(ByteView key, std::optional<ByteView> value);
  void continue_checkpoint(std::size_t max_bytes);
  void continue_copy(store::RowCursor& rows, std::size_t max_bytes);

  PartitionId parent_;
  Generation generation_;
  Index applied_;  // of the last checkpoint that it has had
  kv::ChildChanges changes_;
  Result<void> status_;

  Pass copy_pass_ = Pass::kKeys;
  Bytes next_key_;
  bool was_overtaken_ = false;
  bool has_copied_all_ = false;

  std::shared_ptr<const store::Checkpoint> checkpoint_;
  Pass checkpoint_pass_ = Pass::kKeys;
  std::size_t next_operation_ = 0;
};

}  // namespace kvorum::node
