// The block of memory that holds one record of a table, with its values or cold.
#include <bit>
#include <cstddef>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dynamo/merge/patch.h"
#include "dynamo/records/table.h"

namespace kvorum::dynamo {
namespace {

// A small block has 8 bytes of the allocator's, and is rounded up to a multiple of 16. Large ones
// come in four sizes for each power of two, and lie in huge pages, so their unused part is resident
// too.
std::size_t block_bytes(std::size_t bytes) {
  constexpr std::size_t kLargeBlockBytes = std::size_t{512} << 10;
  if (bytes < kLargeBlockBytes) [[likely]] {
    return (bytes + 8 + 15) / 16 * 16;
  }
  const auto step = std::bit_floor(bytes) / 4;
  return (bytes + step - 1) / step * step;
}

}  // namespace

Table::Head Table::Slot::head() const {
  Head head;
  std::memcpy(&head, block.get(), sizeof head);
  return head;
}

void Table::Slot::set(const Head& head) { std::memcpy(block.get(), &head, sizeof head); }

ByteView Table::Slot::key() const { return {block.get() + sizeof(Head), head().key_bytes}; }

ByteView Table::Slot::row() const {
  const auto head = this->head();
  return {block.get() + sizeof(Head) + head.key_bytes, head.row_bytes};
}

Table::Item Table::Slot::item() const {
  const auto head = this->head();
  Item item{hash, key(), {}, head.fingerprint, head.row_bytes, head.on_disk != 0, head.cold != 0};
  if (item.cold) {
    Reader reader(row());
    item.bytes = reader.varint();
  } else {
    item.packed = row();
  }
  return item;
}

std::size_t Table::Slot::memory_bytes() const {
  const auto head = this->head();
  return block_bytes(sizeof(Head) + head.key_bytes + head.row_bytes);
}

// Stores `packed_` and `tail`. A row that is as long as the one before takes its place.
void Table::pack(Slot& slot, Head head, ByteView key, ByteView tail) {
  const auto bytes = sizeof head + key.size() + packed_.size() + tail.size();
  if (!slot.block || sizeof head + slot.key().size() + slot.row().size() != bytes) {
    slot.block.reset();
    slot.block = std::make_unique_for_overwrite<char[]>(bytes);
  }
  slot.set(head);
  key.copy(slot.block.get() + sizeof head, key.size());
  packed_.copy(slot.block.get() + sizeof head + key.size(), packed_.size());
  tail.copy(slot.block.get() + bytes - tail.size(), tail.size());
  if (packed_.size() > kFoundBytes) {
    Bytes().swap(packed_);
  }
}

void Table::unpack(const Slot& slot, Row& row) {
  const bool cold = slot.head().cold != 0;
  Reader reader(slot.row());
  if (cold) {
    reader.varint();
  }
  CHECK(decode(reader, row) && reader.done());
  for (Sibling& sibling : row.siblings) {
    sibling.cold = cold && !sibling.deleted;
  }
}

void Table::unpack_versions(const Slot& slot, Row& row) {
  if (const auto head = slot.head(); head.row_bytes <= kFoundBytes || head.cold != 0) [[likely]] {
    return unpack(slot, row);
  }
  Reader reader(slot.row());
  CHECK(decode_versions(reader, row).has_value());
  for (Sibling& sibling : row.siblings) {
    sibling.cold = !sibling.deleted;
  }
}

// Most have the mark already: their cache lines stay clean.
void Table::use(const Slot& slot) const {
  if (auto head = slot.head(); head.used == 0) {
    head.used = 1;
    std::memcpy(slot.block.get(), &head, sizeof head);
  }
}

// Another row, or the same with or without its values, in the place of a block.
void Table::repack(Slot& slot, Head head, const Row& row, std::size_t large_bytes) {
  packed_.clear();
  if (head.cold != 0) {
    put_varint(packed_, slot.head().row_bytes + large_bytes);
  }
  encode(row, packed_);
  head.row_bytes = static_cast<std::uint32_t>(packed_.size()) & 0x7fffffff;
  count(slot, false);
  const auto block = std::exchange(slot.block, nullptr);
  pack(slot, head, {block.get() + sizeof head, head.key_bytes});
  count(slot, true);
}

// If that frees a quarter of its memory, so that it is worth a read of the disk.
void Table::chill(Slot& slot) {
  auto head = slot.head();
  if (head.tombstone != 0) {
    return;  // unpack() would not mark it as cold
  }
  Row row;
  if (const LargeRecord* large = large_of(slot.key())) {
    unpack(slot, row);
    const std::size_t bytes = large->record.bytes();
    drop_large(slot.key());
    head.cold = 1;
    laps_ = 0;
    return repack(slot, head, row, bytes);
  }
  Reader reader(slot.row());
  const auto values = decode_versions(reader, row).value_or(0);
  const auto hot = slot.memory_bytes();
  const auto most = sizeof head + head.key_bytes + head.row_bytes - values + sizeof(std::uint32_t);
  if (values > 0 && block_bytes(most) + hot / 4 <= hot) {
    head.cold = 1;
    repack(slot, head, row);
    laps_ = 0;
  }
}

bool Table::restore(ByteView key, std::uint64_t print, const std::optional<Bytes>& stored) {
  const auto place = look_up(key);
  Row row;
  Reader reader(stored ? ByteView(*stored) : ByteView());
  const bool whole = stored &&
                     (KVORUM_MUTANT(kTakeOldRow) ? decode(reader, row)
                                                 : decode_versions(reader, row).has_value()) &&
                     reader.done();
  if (KVORUM_MUTANT(kTakeOldRow) && place.known && whole) {
    put(key, row, false, true);
    return true;
  }
  if (!place.known) {
    return true;
  }
  Slot& slot = leaves_[leaf_of(place.hash)].slots[place.at];
  auto head = slot.head();
  if (head.cold == 0) {
    return true;
  }
  if (!whole || fingerprint(place.hash, row) != head.fingerprint) {
    return head.fingerprint != print;  // else it became cold again in the meantime
  }
  head.cold = 0;
  head.used = 1;
  head.row_bytes = static_cast<std::uint32_t>(stored->size()) & 0x7fffffff;
  count(slot, false);
  slot.block = std::make_unique_for_overwrite<char[]>(sizeof head + key.size() + stored->size());
  slot.set(head);
  key.copy(slot.block.get() + sizeof head, key.size());
  stored->copy(slot.block.get() + sizeof head + key.size(), stored->size());
  count(slot, true);
  laps_ = 0;
  return true;
}

}  // namespace kvorum::dynamo
