// The rows of one generation: a hash table whose order is that of SCAN cursors.
//
// Every slot has a small chained table of its own, and a bucket is the top bits of the key's hash.
// So walking the slots and their buckets visits rows by (slot, hash) without an index beside the
// table, a position in that order means the same on every node, and growth rehashes one slot (some
// tens of rows) at a time.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/check.h"
#include "base/checksum.h"
#include "base/ids.h"
#include "base/keys/key_index.h"
#include "base/prefetch.h"
#include "kv/base/type.h"
#include "model/entry.h"

namespace kvorum::kv {

// A key with what its place in the table is made of.
struct KeyRef {
  explicit KeyRef(ByteView k) : key(k), hash(checksum(k)), slot(slot_of(k)) {}
  // With the hash and slot of an earlier KeyRef of the same key.
  KeyRef(ByteView k, std::uint64_t its_hash, Slot its_slot)
      : key(k), hash(its_hash), slot(its_slot) {}

  ByteView key;
  std::uint64_t hash;
  Slot slot;
};

// A type and a tag in the form that a row stores. The row's head has three bits for the type. A
// type with a higher number goes in place of the tag, which only strings have.
struct TypeFields {
  TypeFields(Type type, std::uint32_t string_tag) : code(type), tag(string_tag) {
    if (type > kPagedString) [[unlikely]] {
      code = kWideTypeEscape;
      tag = static_cast<std::uint32_t>(type);
    }
  }

  Type code;
  std::uint32_t tag;  // the row needs room for it unless it is 0
};

// What a row has room for between its head and its key.
struct Room {
  bool timed = false;   // a timer: its place among the deadlines (kv/storage/deadlines.h)
  bool tagged = false;  // a tag: memcached's flags, 0 without it; see also TypeFields

  std::size_t bytes() const {
    return sizeof(std::uint32_t) * ((timed ? 1U : 0U) + (tagged ? 1U : 0U));
  }
  friend bool operator==(const Room&, const Room&) = default;
};

// One row in one block: this head, its room, the key, the value. The value of a cold row is on the
// disk alone; its checksum stands in its place.
class Row {
 public:
  static constexpr std::size_t kMaxBytes = std::size_t{1} << 29;     // of a value
  static constexpr std::size_t kMaxKeyBytes = std::size_t{1} << 25;  // below that
  static constexpr std::uint32_t kNoTimer = 0xffffffff;

  [[gnu::always_inline]] ByteView key() const { return {key_data(), key_size()}; }
  // Not of a cold row.
  [[gnu::always_inline]] ByteView value() const {
    if (cold()) [[unlikely]] {
      on_cold_value();
    }
    return {key_data() + key_size(), value_size()};
  }
  std::size_t value_size() const { return value_bits_ & kSizeMask; }
  std::uint64_t value_sum() const;  // checksum of the value, cold or not
  char* value_data() { return const_cast<char*>(key_data()) + key_size(); }
  Version version() const { return Version{version_.packed & ~kVersionFlags}; }
  void set_version(Version version) {
    version_.packed = (version.packed & ~kVersionFlags) | (version_.packed & kVersionFlags);
  }

  // Changed since it was last handed to the disk.
  bool dirty() const { return (key_bits_ & kDirty) != 0; }
  void set_dirty(bool on) { set_bit(kDirty, on); }
  // Of a dirty row: alternates from one checkpoint to the next, and says which one takes the row.
  bool parity() const { return (version_.packed & kParity) != 0; }
  void set_parity(bool odd) { version_.packed = version().packed | (odd ? kParity : 0); }
  // Of a dirty row: a rewrite has copied it since its last change. set_parity() resets this.
  bool copied() const { return (version_.packed & kCopied) != 0; }
  void set_copied(bool on) { version_.packed = (version_.packed & ~kCopied) | (on ? kCopied : 0); }
  // Deleted, but the disk does not know yet: no reader sees it.
  bool gone() const { return (key_bits_ & kGone) != 0; }
  void set_gone(bool on) { set_bit(kGone, on); }

  Type type() const {
    if (type_code() < kWideTypeEscape) [[likely]] {
      return type_code();
    }
    return is_paged() ? Type::kString : stored_type();
  }
  // If so, value() is only a handle: read the string through StringValue.
  bool is_paged() const { return type_code() == kPagedString; }
  bool is_flat_string() const { return type_code() == Type::kString; }
  // As on disk: the type, or kPagedString.
  Type stored_type() const {
    return type_code() == kWideTypeEscape ? static_cast<Type>(tag_field()) : type_code();
  }
  void set_type(TypeFields fields) {
    set_type_code(fields.code);
    if (fields.tag != 0) {
      set_tag_field(fields.tag);
    }
  }

  bool cold() const { return (value_bits_ & kCold) != 0; }
  // Looked up since it was last considered for eviction.
  bool used() const { return (value_bits_ & kUsed) != 0; }
  void set_used(bool on) {
    if (on != used()) {  // most are already: their cache lines stay clean
      value_bits_ ^= kUsed;
    }
  }

  Room room() const { return {(key_bits_ & kTimed) != 0, (key_bits_ & kTagged) != 0}; }
  std::uint32_t timer() const {
    std::uint32_t timer = kNoTimer;
    if (room().timed) {
      std::memcpy(&timer, reinterpret_cast<const char*>(this) + sizeof(Row), sizeof timer);
    }
    return timer;
  }
  void set_timer(std::uint32_t timer);
  std::uint32_t tag() const {
    return room().tagged && type_code() != kWideTypeEscape ? tag_field() : 0;
  }

  std::size_t bytes() const { return key_size() + value_size(); }

 private:
  friend class Rows;
  static constexpr std::uint64_t kParity = std::uint64_t{1} << 63;
  static constexpr std::uint64_t kCopied = std::uint64_t{1} << 62;
  static constexpr std::uint64_t kVersionFlags = kParity | kCopied;  // no version gets that high
  static constexpr std::uint32_t kDirty = 1;
  static constexpr std::uint32_t kGone = 2;
  static constexpr std::uint32_t kTimed = 4;
  static constexpr std::uint32_t kTagged = 8;
  static constexpr unsigned kTypeShift = 4;
  static constexpr std::uint32_t kTypeMask = 7;
  static constexpr unsigned kFlagBits = 7;
  static constexpr std::uint32_t kCold = std::uint32_t{1} << 31;
  static constexpr std::uint32_t kUsed = std::uint32_t{1} << 30;
  static constexpr std::uint32_t kSizeMask = kUsed - 1;
  static_assert(kMaxBytes <= kSizeMask);
  static constexpr std::size_t kSumBytes = sizeof(std::uint64_t);

  [[noreturn]] static void on_cold_value();  // out of line, so that value() is inlined
  Type type_code() const { return static_cast<Type>(key_bits_ >> kTypeShift & kTypeMask); }
  void set_type_code(Type code) {
    key_bits_ = (key_bits_ & ~(kTypeMask << kTypeShift)) | static_cast<std::uint32_t>(code)
                                                               << kTypeShift;
  }
  std::uint32_t tag_field() const {
    std::uint32_t tag = 0;
    if (room().tagged) {
      std::memcpy(&tag, key_data() - sizeof tag, sizeof tag);
    }
    return tag;
  }
  void set_tag_field(std::uint32_t tag);

  // Bytes behind the key.
  std::size_t stored_size() const { return cold() ? kSumBytes : value_size(); }
  std::uint32_t key_size() const { return key_bits_ >> kFlagBits; }
  // A cold row no longer is one.
  void set_value_size(std::size_t size) {
    value_bits_ = (value_bits_ & kUsed) | static_cast<std::uint32_t>(size);
  }
  [[gnu::always_inline]] const char* key_data() const {
    return reinterpret_cast<const char*>(this) + sizeof(Row) + room().bytes();
  }
  void set_bit(std::uint32_t bit, bool on) { key_bits_ = on ? key_bits_ | bit : key_bits_ & ~bit; }

  Row* next_ = nullptr;
  Version version_;
  std::uint32_t key_bits_ = 0;    // size and flags
  std::uint32_t value_bits_ = 0;  // size and flags
};
static_assert(sizeof(Row) == 24);

class Rows {
 public:
  using Link = Row**;  // where the pointer to a row lies; good until the next insert or erase

  Rows();
  ~Rows();
  Rows(Rows&&) noexcept;
  Rows& operator=(Rows&&) noexcept;

  // Null: no such row. Rows that are gone are found too.
  Link find(const KeyRef& ref) const;
  // Changes whenever a link may become invalid, or a key is added.
  std::uint64_t epoch() const { return epoch_; }
  // Bring what find() will touch into the cache. Each step reads what the one before has asked for.
  void prefetch_slot(Slot slot) const { bring_near(&table(slot)); }
  void prefetch_bucket(Slot slot, std::uint64_t hash) const {
    const auto& in = table(slot);
    if (in.buckets != nullptr) {
      bring_near(&in.buckets[in.bucket_of(hash)]);
    }
  }
  // These return the row that they asked for: the bucket's first, or the next one. Null: none.
  const Row* prefetch_row(Slot slot, std::uint64_t hash) const {
    const auto& in = table(slot);
    return in.buckets != nullptr ? prefetched(in.buckets[in.bucket_of(hash)]) : nullptr;
  }
  static const Row* prefetch_next(const Row& row) { return prefetched(row.next_); }
  // Those cover only two cache lines. This adds the rest of a short value, or a long one's start.
  static void prefetch_rest(const Row& row) {
    constexpr std::size_t kMaxValueBytes = 512;
    const auto* const end =
        row.key_data() + row.key_size() + std::min(row.stored_size(), kMaxValueBytes);
    for (auto at = reinterpret_cast<std::uintptr_t>(&row) / 64 * 64 + 128;
         at < reinterpret_cast<std::uintptr_t>(end); at += 64) {
      bring_near(reinterpret_cast<const void*>(at));
    }
  }
  // Adds an empty row with room for a value of that size. The key must not be there.
  Link insert(const KeyRef& ref, std::size_t value_size, Room room);
  // Gives the row a value of that size, and that room. The first `keep` bytes of the value stay,
  // the rest is undefined; of a cold row nothing can stay. The row may move.
  void reshape(Link link, std::size_t value_size, Room room, std::size_t keep);
  // Makes a row cold. It moves.
  void chill(Link link);
  // Whether that would free a quarter of its memory, so that it is worth a read of the disk.
  static bool worth_chilling(const Row& row);
  std::size_t cold() const { return cold_; }
  void erase(Slot slot, Link link);
  // Takes a live row out of the table without freeing it. It still counts as memory, and as cold.
  Row* detach(Slot slot, Link link);
  // Puts it back. The key must not be there.
  Link attach(const KeyRef& ref, Row* row);

  // The first row at this position() for which match(row) is true, or null.
  template <class Match>
  Link find_at(std::uint64_t position, Match match) const;

  // Walking in order. A position is the slot (14 bits) before the upper 48 bits of the hash.
  static constexpr std::uint64_t kEnd = std::uint64_t{kSlotCount} << 48;
  static std::uint64_t position(const KeyRef& ref) {
    return std::uint64_t{ref.slot.value()} << 48 | ref.hash >> 16;
  }
  static Slot slot_at(std::uint64_t position) {
    return Slot(static_cast<std::uint16_t>(position >> 48));
  }
  // Enough of the hash to find its bucket.
  static std::uint64_t hash_at(std::uint64_t position) { return position << 16; }
  // Adds the rows of the first bucket at or after `position` that has any, from `position` on, gone
  // ones included, and moves `position` behind it: to kEnd when there is no more. Skips the slots
  // without a live row.
  void next_bucket(std::uint64_t& position, std::vector<const Row*>& out) const;
  // The same for up to `count` such buckets before `end`, where a slot begins, with their rows in
  // any order. Their cache misses overlap. `position` must come from one of these two functions.
  void next_buckets(std::uint64_t& position, std::uint64_t end, std::size_t count,
                    std::vector<const Row*>& out) const;
  // Whether the position is the start of a slot, and no live row precedes it.
  bool is_first(std::uint64_t position) const {
    return hash_at(position) == 0 && next_occupied(0) >= position >> 48;
  }
  // A live row; every row about as likely for a uniform draw. Null: none.
  const Row* random(std::uint64_t draw) const;

  // Visits about `count` live keys from `position` on, and advances it. Returns true at the end.
  bool each_key(std::uint64_t& position, std::size_t count, const KeyIndex::Visit& visit) const;

  // A cache of the live keys, so reads may create and change it.
  KeyIndex& index() const;
  bool has_index() const { return index_ != nullptr; }
  void release_empty_index() const;

  void count_gone(const KeyRef& ref, bool gone);  // keeps the number of live rows
  std::size_t live() const { return live_; }
  std::size_t live_in(Slot slot) const { return table(slot).live(); }
  std::size_t memory_bytes() const {
    return memory_bytes_ + (index_ != nullptr ? index_->memory_bytes() : 0);
  }
  // An estimate of the part that would remain if all values were evicted. Deleted keys do not
  // count: like changed values, they wait only for the next checkpoint.
  std::size_t key_bytes() const { return sizeof pages_ + key_bytes_; }

  // For a split: takes all rows of the slot, which is empty here. None of them may be gone.
  void take_slot(Rows& from, Slot slot);
  // Afterwards a walk from position 0 to kEnd must move their memory into this table's statistics.
  // Each call replaces `out` with the next rows, which are then in the processor's cache.
  void count_taken(Rows& from, std::uint64_t& position, std::vector<const Row*>& out);

  // Frees up to `count` rows, of a table that is no longer used. True while more is left.
  bool free_slice(std::size_t count);

 private:
  struct SlotTable {
    Row** buckets = nullptr;
    std::uint64_t rows : 29 = 0;
    std::uint64_t gone : 29 = 0;
    std::uint64_t bits : 6 = 0;

    std::size_t live() const { return std::size_t{rows} - std::size_t{gone}; }
    std::size_t size() const { return buckets == nullptr ? 0 : std::size_t{1} << bits; }
    std::size_t bucket_of(std::uint64_t hash) const { return bits == 0 ? 0 : hash >> (64 - bits); }
  };
  static_assert(sizeof(SlotTable) == 16);

  // Slots are allocated in pages, when a key first needs one: an empty partition takes 1 KB.
  static constexpr std::size_t kPageSlots = 128;
  using Page = std::array<SlotTable, kPageSlots>;
  static const SlotTable kEmptySlot;

  // Sums up consecutive slots, so that scans and random draws need not visit each of them.
  struct SlotGroup {
    std::uint64_t occupied = 0;  // a bit for each slot with a live row
    std::size_t live = 0;
  };
  static constexpr std::size_t kGroupSlots = 64;
  using SlotGroups = std::array<SlotGroup, kSlotCount / kGroupSlots>;

  const SlotTable& table_at(std::size_t slot) const {
    const auto* const page = pages_[slot / kPageSlots].get();
    return page != nullptr ? (*page)[slot % kPageSlots] : kEmptySlot;
  }
  const SlotTable& table(Slot slot) const { return table_at(slot.value()); }
  SlotTable& table(Slot slot);
  static const Row* prefetched(const Row* row) {
    // An integer, as there may be no row, and nothing behind it.
    const auto address = reinterpret_cast<std::uintptr_t>(row);
    bring_near(reinterpret_cast<const void*>(address));
    bring_near(reinterpret_cast<const void*>(address + 64));
    return row;
  }
  // As next_buckets(), but reports no work.
  void collect_buckets(std::uint64_t& position, std::uint64_t end, std::size_t count,
                       std::vector<const Row*>& out) const;
  void resize(SlotTable& table, unsigned bits);
  void shrink(SlotTable& table);
  void unlink(Slot slot, Link link);
  // Call these after the slot's own counts have changed.
  void add_live(const KeyRef& ref);
  void remove_live(Slot slot, ByteView key);
  // The first slot from this one on that has a live row, or kSlotCount.
  std::size_t next_occupied(std::size_t slot) const;
  Row* allocate(ByteView key, std::size_t value_size, Room room);
  void release(Row* row);

  std::array<std::unique_ptr<Page>, kSlotCount / kPageSlots> pages_;
  std::unique_ptr<SlotGroups> groups_;  // allocated with the first row
  mutable std::unique_ptr<KeyIndex> index_;
  std::size_t live_ = 0;
  std::size_t cold_ = 0;
  std::size_t memory_bytes_ = 0;
  std::size_t key_bytes_ = 0;
  std::uint64_t epoch_ = 1;
  std::size_t free_at_ = 0;  // slots before this one are freed
};

template <class Match>
Rows::Link Rows::find_at(std::uint64_t position, Match match) const {
  const auto& in = table(slot_at(position));
  if (in.buckets == nullptr) {
    return nullptr;
  }
  const auto hash = hash_at(position);
  for (Link link = &in.buckets[in.bucket_of(hash)]; *link != nullptr; link = &(*link)->next_) {
    if (match(**link) && checksum((*link)->key()) >> 16 == hash >> 16) {
      return link;
    }
  }
  return nullptr;
}

}  // namespace kvorum::kv
