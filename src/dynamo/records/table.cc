#include "dynamo/records/table.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "base/checksum.h"
#include "base/prefetch.h"
#include "dynamo/merge/patch.h"

namespace kvorum::dynamo {
namespace {

// Where in a leaf of that size a hash ought to be.
std::size_t guess(std::uint64_t hash, std::size_t size) {
  const auto within = hash << (Table::kBits * Table::kDepth);
  return static_cast<std::size_t>((static_cast<unsigned __int128>(within) * size) >> 64);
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

// A block spans a few cache lines: ask for them at once, to wait for memory once. An address that
// is none does no harm.
void Table::prefetch_rest(const void* block) {
  const auto address = reinterpret_cast<std::uintptr_t>(block);
  bring_near(reinterpret_cast<const void*>(address + 64));
  bring_near(reinterpret_cast<const void*>(address + 128));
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

}  // namespace kvorum::dynamo
