// Copies a table's records in the order of their stored keys, a slice at a time, while the table
// goes on changing. No value may be cold, and no checkpoint may begin meanwhile.
//
// Dirty records stay dirty, and are marked as copied until their next change. So the next
// checkpoint can complete either generation: the old one with all dirty records, or the copy with
// the unmarked ones. Those include the keys of large collections and their dirty chunks, because
// only a checkpoint numbers chunks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "kv/storage/table.h"
#include "store/store.h"

namespace kvorum::kv {

class Rewriter final : public DigestListener {
 public:
  // The keys of a slot are sorted at once.
  static constexpr std::size_t kMaxSlotKeys = 32768;
  static bool can_sort(const Table& table);

  // This and all other calls happen between two log entries.
  explicit Rewriter(Table& table);
  ~Rewriter() override { table_.set_digest_listener(nullptr); }
  Rewriter(const Rewriter&) = delete;
  Rewriter& operator=(const Rewriter&) = delete;

  // Stops after about that much estimated work, and returns whether it is done.
  bool copy(std::int64_t budget_ns, store::RowChanges& out);
  // After the copy: whether all that it has read from memory matches the table's digests.
  bool is_intact() const { return !has_damaged_chunk_ && digest_ == table_.digest(); }

  void on_changed(const KeyRef& ref, std::uint64_t amount) override;

 private:
  // Holding the node makes the collection copy it before any change.
  struct Chunk {
    std::uint32_t number = 0;
    Type type = Type::kString;
    std::uint64_t digest = 0;
    boost::intrusive_ptr<Chunks::Node> node;
  };

  void charge(std::size_t bytes);
  void begin_collection();
  void add_clean_chunks(const Large& large, const Chunks::Branch& branch, unsigned height);
  void copy_chunk(store::RowChanges& out);
  void copy_slot(store::RowChanges& out);
  void continue_slot(store::RowChanges& out);
  void copy_row(Row& row, ByteView slot_key, store::RowChanges& out);

  Table& table_;
  std::vector<std::uint64_t> collections_;  // that are left, the next one last
  std::uint64_t collection_ = 0;
  std::vector<Chunk> chunks_;  // that are left of it, the next one last
  std::size_t slot_ = 0;
  // If a part of that slot is copied: its last key, and those after it.
  Bytes last_key_;
  std::set<Bytes, std::less<>> later_keys_;
  std::vector<const Row*> rows_;  // reused from slot to slot
  std::uint64_t digest_ = 0;      // of the copied keys, with their changes since
  bool has_damaged_chunk_ = false;
  std::int64_t spent_ns_ = 0;
  std::size_t max_bytes_ = 0;  // of this slice
};

}  // namespace kvorum::kv
