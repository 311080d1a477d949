#include "dynamo/records/table.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "base/prefetch.h"
#include "dynamo/merge/patch.h"

namespace kvorum::dynamo {
namespace {

constexpr std::size_t kFoundBytes = 64 << 10;  // a longer row's memory is not kept for the next

// Where in a leaf of that size a hash ought to be.
std::size_t guess(std::uint64_t hash, std::size_t size) {
  const auto within = hash << (Table::kBits * Table::kDepth);
  return static_cast<std::size_t>((static_cast<unsigned __int128>(within) * size) >> 64);
}

// A block spans a few cache lines: ask for them at once, to wait for memory once. An address that
// is none does no harm.
void prefetch_rest(const void* block) {
  const auto address = reinterpret_cast<std::uintptr_t>(block);
  bring_near(reinterpret_cast<const void*>(address + 64));
  bring_near(reinterpret_cast<const void*>(address + 128));
}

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

bool is_tombstone(const Row& row) {
  return std::all_of(row.siblings.begin(), row.siblings.end(),
                     [](const Sibling& sibling) { return sibling.deleted; });
}

// When the last of its values expires; nothing: never, or it has none.
std::optional<WallMs> end_of(const Row& row) {
  std::optional<WallMs> end;
  for (const auto& sibling : row.siblings) {
    if (!sibling.deleted && !sibling.deadline) {
      return std::nullopt;
    }
    end = sibling.deleted ? end : std::max(end, sibling.deadline);
  }
  return end;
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

std::uint64_t Table::hash_of(ByteView key) { return checksum(key); }

Range Table::range_of(std::uint64_t hash, int level) {
  CHECK(level >= 0 && level <= kDepth);
  const auto number = level == 0 ? 0 : hash >> (64 - kBits * level);
  return {static_cast<std::uint8_t>(level), static_cast<std::uint32_t>(number)};
}

Table::Table() : leaves_(kLastLevelRanges) {
  memory_bytes_ += leaves_.size() * sizeof(Leaf);
  key_bytes_ = memory_bytes_;
}

Table::Table(Table&&) noexcept = default;
Table& Table::operator=(Table&&) noexcept = default;
Table::~Table() = default;

void Table::count_memory_in(std::size_t& total) {
  memory_total_ = &total;
  total += memory_bytes_;
}

void Table::add_memory(std::size_t bytes) {
  memory_bytes_ += bytes;
  if (memory_total_ != nullptr) {
    *memory_total_ += bytes;
  }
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

std::size_t Table::lower_bound(const Slots& slots, std::uint64_t hash) {
  // Hashes are spread evenly, so the place is near where the hash points; it is looked for from
  // there in doubling steps, so that a leaf that somebody filled on purpose is no slower than by
  // halving.
  std::size_t low = guess(hash, slots.size());
  std::size_t high = low;
  for (std::size_t step = 1; low > 0 && slots[low - 1].hash >= hash; step *= 2) {
    high = low - 1;
    low -= std::min(step, low);
  }
  for (std::size_t step = 1; high < slots.size() && slots[high].hash < hash; step *= 2) {
    low = high + 1;
    high += std::min(step, slots.size() - high);
  }
  const auto iterator = [&](std::size_t n) {
    return slots.begin() + static_cast<std::ptrdiff_t>(n);
  };
  const auto at =
      std::lower_bound(iterator(low), iterator(high), hash,
                       [](const Slot& slot, std::uint64_t wanted) { return slot.hash < wanted; });
  return static_cast<std::size_t>(at - slots.begin());
}

Table::Place Table::look_up(ByteView key) const {
  const auto hash = hash_of(key);
  const auto& slots = leaves_[leaf_of(hash)].slots;
  if (last_.known && last_.hash == hash && slots[last_.at].key() == key) {
    return last_;
  }
  last_ = {hash, lower_bound(slots, hash), false};
  for (; last_.at < slots.size() && slots[last_.at].hash == hash; ++last_.at) {
    prefetch_rest(slots[last_.at].block.get());
    const auto order = slots[last_.at].key().compare(key);
    if (order >= 0) {
      last_.known = order == 0;
      break;
    }
  }
  return last_;
}

void Table::fetch(Step step, std::uint64_t hash) const {
  const auto& leaf = leaves_[leaf_of(hash)];
  if (step == Step::kLeaf) {
    bring_near(&leaf);
  } else if (step == Step::kSlots) {
    bring_near(leaf.slots.data() + guess(hash, leaf.slots.size()));
  } else if (const auto at = lower_bound(leaf.slots, hash); at < leaf.slots.size()) {
    bring_near(leaf.slots[at].block.get());
    prefetch_rest(leaf.slots[at].block.get());
  }
}

void Table::fetch(std::span<const std::uint64_t> hashes) const {
  for (const auto step : kSteps) {
    for (const auto hash : hashes) {
      fetch(step, hash);
    }
  }
}

const Row* Table::find(ByteView key) const {
  KeyPrint print;
  return find(key, print);
}

const Row* Table::find(ByteView key, KeyPrint& print) const {
  const auto place = look_up(key);
  print = {place.hash, 0};
  if (!place.known) {
    return nullptr;
  }
  const auto& slot = leaves_[leaf_of(place.hash)].slots[place.at];
  print.fingerprint = slot.head().fingerprint;
  use(slot);
  Row& row = slot.row().size() > kFoundBytes && long_found_ != nullptr ? *long_found_ : found_;
  unpack(slot, row);
  return &row;
}

const Row* Table::find_versions(ByteView key) const {
  const auto place = look_up(key);
  if (!place.known) {
    return nullptr;
  }
  const auto& slot = leaves_[leaf_of(place.hash)].slots[place.at];
  use(slot);
  unpack_versions(slot, found_);
  return &found_;
}

ByteView Table::packed(ByteView key) const {
  const auto place = look_up(key);
  if (!place.known) {
    return {};
  }
  const auto& slot = leaves_[leaf_of(place.hash)].slots[place.at];
  CHECK(slot.head().cold == 0, "the values of a cold row are not in memory");
  return slot.row();
}

Table::Item Table::item(ByteView key) const {
  const auto place = look_up(key);
  return place.known ? item_of(leaves_[leaf_of(place.hash)].slots[place.at]) : Item();
}

bool Table::is_cold(ByteView key) const {
  if (cold_ == 0) {
    return false;
  }
  const auto place = look_up(key);
  return place.known && leaves_[leaf_of(place.hash)].slots[place.at].head().cold != 0;
}

std::uint64_t Table::print(ByteView key) const {
  const auto place = look_up(key);
  return place.known ? leaves_[leaf_of(place.hash)].slots[place.at].head().fingerprint : 0;
}

void Table::count(const Slot& slot, bool added) {
  const auto head = slot.head();
  // Unsigned, so that one arithmetic adds and takes away.
  const std::uint64_t sign = added ? 1 : ~std::uint64_t{0};
  rows_ += sign;
  cold_ += sign * head.cold;
  tombstones_ += sign * head.tombstone;
  add_memory(sign * slot.memory_bytes());
  row_bytes_ += sign * slot.memory_bytes();
  constexpr std::size_t kColdRecordBytes = 96;  // besides the key: slot, head and versions
  key_bytes_ += sign * (head.key_bytes + kColdRecordBytes);
  leaves_[leaf_of(slot.hash)].sum += sign * head.fingerprint;
  digest_ += sign * head.fingerprint;
}

void Table::replace(ByteView key, const Row& row) {
  if (!large_.empty()) {
    drop_large(key);
  }
  put(key, row, true, false);
}

void Table::load(ByteView key, const Row& row, bool on_disk, bool cold) {
  drop_large(key);
  put(key, row, false, on_disk);
  if (on_disk && cold && last_.known) {
    chill(leaves_[leaf_of(last_.hash)].slots[last_.at]);
  }
}

void Table::put(ByteView key, const Row& row, bool changed, bool on_disk) {
  const auto place = look_up(key);
  auto& slots = leaves_[leaf_of(place.hash)].slots;
  const auto at = slots.begin() + static_cast<std::ptrdiff_t>(place.at);
  Head head;
  if (place.known) {
    count(*at, false);
    head.changed = at->head().changed;
    if (expiring_.rows() > 0) {
      Row before;
      unpack_versions(*at, before);
      if (const auto end = end_of(before)) {
        expiring_.remove(*end);
      }
    }
  }
  if (row.context.empty() && row.siblings.empty()) {
    if (place.known) {
      if (index_ != nullptr) {
        index_->remove(key);
        count_index();
      }
      last_ = {};
      slots.erase(at);
      update_occupied(leaf_of(place.hash));
      if (changed) {
        erased_.emplace_back(key);
      }
    }
    return;
  }
  packed_.clear();
  const auto tail = encode_head(row, packed_);
  const auto bytes = packed_.size() + tail.size();
  if (const auto end = end_of(row)) {
    expiring_.add(*end);
  }
  CHECK_LT(key.size(), std::size_t{1} << 27);
  CHECK_LT(bytes, std::size_t{1} << 31);
  head.fingerprint = fingerprint(place.hash, row);
  head.key_bytes = static_cast<std::uint32_t>(key.size()) & 0x7ffffff;
  head.row_bytes = static_cast<std::uint32_t>(bytes) & 0x7fffffff;
  head.tombstone = is_tombstone(row) ? 1 : 0;
  head.put = head.on_disk = on_disk ? 1 : 0;
  head.used = changed ? 1 : 0;
  if (changed && head.changed == 0) {
    head.changed = 1;
    changed_.push_back(place.hash);
  }
  if (place.known) {
    pack(*at, head, key, tail);
    count(*at, true);
    return;
  }
  Slot fresh{place.hash, nullptr};
  pack(fresh, head, key, tail);
  count(fresh, true);
  const auto room = slots.capacity();
  if (slots.size() == room) {  // by a quarter: there are many leaves, and twice is much to spare
    slots.reserve(room + room / 4 + 1);
  }
  slots.insert(slots.begin() + static_cast<std::ptrdiff_t>(place.at), std::move(fresh));
  update_occupied(leaf_of(place.hash));
  add_memory((slots.capacity() - room) * sizeof(Slot));
  last_.known = true;
  if (index_ != nullptr) [[unlikely]] {
    index_->add(key);
    count_index();
  }
}

// Visits slots from the hash `next` on, and deducts the work from `slice`. `visit` returns the
// bytes that it used. Keys with equal hashes stay in one step, because `next` cannot separate them.
template <class Visit>
bool Table::walk(std::uint64_t& next, Slice& slice, const Visit& visit) {
  const auto is_spent = [&] { return slice.rows == 0 || slice.bytes == 0 || slice.leaves == 0; };
  for (auto leaf = leaf_of(next); leaf < leaves_.size(); ++leaf, --slice.leaves) {
    next = std::max(next, std::uint64_t{leaf} << (64 - kBits * kDepth));
    if (is_spent()) {
      return false;
    }
    auto& slots = leaves_[leaf].slots;
    const auto first = lower_bound(slots, next);
    for (auto at = first, fetched = first; at < slots.size(); ++at) {
      if (is_spent() && slots[at].hash != slots[at - 1].hash) {
        next = slots[at].hash;
        return false;
      }
      for (; fetched < std::min(slots.size(), at + std::min(kFetch, slice.rows)); ++fetched) {
        bring_near(slots[fetched].block.get());
        prefetch_rest(slots[fetched].block.get());
      }
      const std::size_t bytes = visit(slots[at]);
      slice.bytes -= std::min(slice.bytes, bytes);
      slice.rows -= std::min<std::size_t>(slice.rows, 1);
    }
  }
  next = 0;
  return true;
}

bool Table::take_unput(std::uint64_t& next, Slice slice,
                       const std::function<void(const Item& item)>& take) {
  return walk(next, slice, [&](Slot& slot) -> std::size_t {
    auto head = slot.head();
    if (head.put != 0) {
      return 0;
    }
    head.put = 1;
    slot.set(head);
    const Item item = item_of(slot);
    take(item);
    return item.key.size() + (item.cold ? slot.row().size() : item.bytes);
  });
}

bool Table::each_droppable(std::uint64_t& next, Slice slice, bool all,
                           const std::function<void(ByteView key, const Row& row)>& visit) {
  if (!all && tombstones_ == 0 && expiring_.rows() == 0) {
    next = 0;
    return true;
  }
  Row row;
  return walk(next, slice, [&](const Slot& slot) -> std::size_t {
    if (!all && slot.head().tombstone == 0 && expiring_.rows() == 0) {
      return 0;
    }
    all ? unpack(slot, row) : unpack_versions(slot, row);
    visit(slot.key(), row);
    return slot.key().size() + (all ? item_of(slot).bytes : slot.row().size());
  });
}

void Table::on_disk(const KeyPrint& row) {
  auto& slots = leaves_[leaf_of(row.hash)].slots;
  for (auto at = lower_bound(slots, row.hash); at < slots.size() && slots[at].hash == row.hash;
       ++at) {
    auto head = slots[at].head();
    if (head.fingerprint == row.fingerprint) {
      head.put = head.on_disk = 1;
      slots[at].set(head);
      laps_ = 0;
    }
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

bool Table::evict(std::size_t count) {
  const auto consider = [this](Slot& slot) -> std::size_t {
    auto head = slot.head();
    if (head.used != 0) {
      head.used = 0;
      slot.set(head);
    } else if (head.on_disk != 0 && head.changed == 0 && head.cold == 0) {
      chill(slot);
    }
    return 0;
  };
  for (Slice slice{count}; slice.rows > 0 && may_evict();) {
    if (walk(hand_, slice, consider)) {
      ++laps_;
    }
  }
  return may_evict();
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

void Table::take_changed(const std::function<void(ByteView key, ByteView packed)>& take) {
  for (const std::string& key : erased_) {
    take(key, {});
  }
  erased_.clear();
  const std::span<const std::uint64_t> hashes(changed_);
  fetch(hashes.first(std::min(kFetch, hashes.size())));
  for (std::size_t n = 0; n < hashes.size(); ++n) {
    if (n % kFetch == 0 && hashes.size() - n > kFetch) {  // those behind the next, in time
      fetch(hashes.subspan(n + kFetch, std::min(kFetch, hashes.size() - n - kFetch)));
    }
    auto& slots = leaves_[leaf_of(changed_[n])].slots;
    for (auto at = lower_bound(slots, changed_[n]);
         at < slots.size() && slots[at].hash == changed_[n]; ++at) {
      auto head = slots[at].head();
      if (head.changed != 0) {
        head.changed = 0;
        slots[at].set(head);
        if (LargeRecord* large = large_of(slots[at].key())) {
          take(slots[at].key(), large->take_unwritten());
          count_large(*large);
        } else {
          take(slots[at].key(), slots[at].row());
        }
      }
    }
  }
  changed_.clear();
}

}  // namespace kvorum::dynamo
