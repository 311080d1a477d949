// Copies a table's records in the order of their stored keys, a slice at a time, while the table
// goes on changing. No value may be cold, and no checkpoint may begin meanwhile.
//
// A record that it has copied is clean, so the dirty ones are exactly what the copy lacks: the next
// checkpoint completes it. That checkpoint also writes the keys of large collections, and their
// dirty chunks, because only a checkpoint numbers chunks. If the copy is abandoned instead, undo()
// makes dirty again what the old generation lacks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "kv/storage/table.h"
#include "store/store.h"

namespace kvorum::kv {

class Rewriter {
 public:
  // The keys of a slot are sorted at once.
  static constexpr std::size_t kMaxSlotKeys = 32768;
  static bool can_sort(const Table& table);

  // This and all other calls happen between two log entries.
  explicit Rewriter(Table& table);
  ~Rewriter() { table_.rewriter_ = nullptr; }
  Rewriter(const Rewriter&) = delete;
  Rewriter& operator=(const Rewriter&) = delete;

  // Both stop after about that much estimated work, and return whether they are done.
  bool copy(std::int64_t budget_ns, store::RowChanges& out);
  bool undo(std::int64_t budget_ns);
  // After the copy: whether all that it has read from memory matches the table's digests.
  bool is_intact() const { return !has_damaged_chunk_ && digest_ == table_.digest(); }

  // The key's part of the table's digest changes by that amount.
  void on_changed(const KeyRef& ref, std::uint64_t amount) {
    digest_ += is_copied(ref.slot, ref.key) ? amount : 0;
  }

 private:
  // Holding the node makes the collection copy it before any change.
  struct Chunk {
    std::uint32_t number = 0;
    Type type = Type::kString;
    std::uint64_t digest = 0;
    boost::intrusive_ptr<Chunks::Node> node;
  };

  bool is_copied(Slot slot, ByteView key) const {
    return slot.value() < slot_ || (slot.value() == slot_ && last_key_ && key <= *last_key_);
  }
  void charge(std::size_t bytes);
  void begin_collection();
  void add_clean_chunks(const Large& large, const Chunks::Branch& branch, unsigned height);
  void copy_chunk(store::RowChanges& out);
  void copy_slot(store::RowChanges& out);
  void copy_row(Row& row, ByteView slot_key, store::RowChanges& out);

  Table& table_;
  std::vector<std::uint64_t> collections_;  // that are left, the next one last
  std::uint64_t collection_ = 0;
  std::vector<Chunk> chunks_;  // that are left of it, the next one last
  std::size_t slot_ = 0;
  std::optional<Bytes> last_key_;  // if a part of that slot is copied
  std::vector<const Row*> rows_;   // reused from slot to slot
  std::uint64_t digest_ = 0;       // of the copied keys, with their changes since
  bool has_damaged_chunk_ = false;
  std::optional<std::size_t> positions_to_undo_;  // at the front of Table::dirty_
  std::int64_t spent_ns_ = 0;
};

}  // namespace kvorum::kv
