#include "kv/storage/rows.h"

#include <bit>
#include <cstdlib>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/prng.h"
#include "base/work_containers.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kColdRowBytes = 56;  // besides the key: head, checksum, bucket and padding
constexpr std::size_t kAllocatorHead = 8;  // what malloc keeps in front of a block
constexpr unsigned kFirstBits = 1;
constexpr unsigned kMaxBits = 28;

// Bytes of the block for a row that needs `need`. Small rows fill the allocator's size classes
// exactly. Large ones come in eighths of a power of two, so that APPEND moves a value only after it
// has grown by that much.
std::size_t block_bytes(std::size_t need) {
  if (need <= 1024) {
    return ((need + kAllocatorHead + 15) & ~std::size_t{15}) - kAllocatorHead;
  }
  const auto step = std::bit_floor(need) / 8;
  return (need + step - 1) / step * step;
}

std::size_t need_of(std::size_t key_size, std::size_t value_size, Room room) {
  return sizeof(Row) + room.bytes() + key_size + value_size;
}

void* checked(void* block) {
  CHECK(block != nullptr, "out of memory");
  return block;
}

// Compares a word at a time, from the end, because keys tend to share a prefix. Only long keys are
// worth a call of memcmp.
bool is_same_key(ByteView a, ByteView b) {
  constexpr std::size_t kWord = 8;
  constexpr std::size_t kMaxInlineBytes = 64;
  auto size = a.size();
  if (size != b.size() || size > kMaxInlineBytes) {
    return a == b;
  }
  if (size < kWord) {
    while (size > 0 && a[size - 1] == b[size - 1]) {
      --size;
    }
    return size == 0;
  }
  for (; size > kWord; size -= kWord) {
    if (std::memcmp(a.data() + size - kWord, b.data() + size - kWord, kWord) != 0) {
      return false;
    }
  }
  return std::memcmp(a.data(), b.data(), kWord) == 0;
}

}  // namespace

void Row::on_cold_value() { CHECK(false, "the value of a cold row is not in memory"); }

std::uint64_t Row::value_sum() const {
  if (!cold()) {
    return checksum(value());
  }
  std::uint64_t sum = 0;
  std::memcpy(&sum, key_data() + key_size(), kSumBytes);
  return sum;
}

void Row::set_timer(std::uint32_t timer) {
  CHECK(room().timed);
  std::memcpy(reinterpret_cast<char*>(this) + sizeof(Row), &timer, sizeof timer);
}

void Row::set_tag_field(std::uint32_t tag) {
  CHECK(room().tagged);
  std::memcpy(const_cast<char*>(key_data()) - sizeof tag, &tag, sizeof tag);
}

constexpr Rows::SlotTable Rows::kEmptySlot{};

Rows::Rows() : memory_bytes_(sizeof pages_) {}

Rows::~Rows() {
  while (free_slice(kSlotCount)) {
  }
}

Rows::Rows(Rows&& other) noexcept
    : pages_(std::move(other.pages_)),
      groups_(std::move(other.groups_)),
      index_(std::move(other.index_)),
      live_(std::exchange(other.live_, 0)),
      cold_(std::exchange(other.cold_, 0)),
      memory_bytes_(std::exchange(other.memory_bytes_, 0)),
      key_bytes_(std::exchange(other.key_bytes_, 0)),
      epoch_(other.epoch_++),
      free_at_(std::exchange(other.free_at_, 0)) {}

Rows& Rows::operator=(Rows&& other) noexcept {
  std::swap(pages_, other.pages_);
  std::swap(groups_, other.groups_);
  std::swap(index_, other.index_);
  std::swap(live_, other.live_);
  std::swap(cold_, other.cold_);
  std::swap(memory_bytes_, other.memory_bytes_);
  std::swap(key_bytes_, other.key_bytes_);
  std::swap(free_at_, other.free_at_);
  epoch_ = other.epoch_ = std::max(epoch_, other.epoch_) + 1;
  return *this;
}

Rows::SlotTable& Rows::table(Slot slot) {
  auto& page = pages_[slot.value() / kPageSlots];
  if (page == nullptr) {
    page = std::make_unique<Page>();
    memory_bytes_ += sizeof(Page);
  }
  return (*page)[slot.value() % kPageSlots];
}

Rows::Link Rows::find(const KeyRef& ref) const {
  const auto& in = table(ref.slot);
  if (in.buckets == nullptr) {
    return nullptr;
  }
  for (Link link = &in.buckets[in.bucket_of(ref.hash)]; *link != nullptr; link = &(*link)->next_) {
    if (is_same_key((*link)->key(), ref.key)) {
      return link;
    }
  }
  return nullptr;
}

Rows::Link Rows::insert(const KeyRef& ref, std::size_t value_size, Room room) {
  key_bytes_ += ref.key.size() + kColdRowBytes;
  return attach(ref, allocate(ref.key, value_size, room));
}

Row* Rows::detach(Slot slot, Link link) {
  Row* row = std::exchange(*link, (*link)->next_);
  ++epoch_;
  --table(slot).rows;
  remove_live(slot, row->key());
  return row;
}

Rows::Link Rows::attach(const KeyRef& ref, Row* row) {
  auto& in = table(ref.slot);
  if (in.buckets == nullptr) {
    resize(in, kFirstBits);
  } else if (in.rows >= in.size() && in.bits < kMaxBits) {
    resize(in, in.bits + 1);
  }
  CHECK_LT(in.rows, (std::uint64_t{1} << 29) - 1);
  Link link = &in.buckets[in.bucket_of(ref.hash)];
  row->next_ = *link;
  *link = row;
  ++epoch_;
  ++in.rows;
  add_live(ref);
  return link;
}

void Rows::reshape(Link link, std::size_t value_size, Room room, std::size_t keep) {
  Row* old = *link;
  if (old->cold()) {
    CHECK_EQ(keep, 0U);
    old->set_value_size(Row::kSumBytes);  // a value like any other, for its memory's sake
    --cold_;
  }
  if (old->value_size() == value_size && old->room() == room) {
    return;
  }
  const auto before = block_bytes(need_of(old->key_size(), old->value_size(), old->room()));
  const auto after = block_bytes(need_of(old->key_size(), value_size, room));
  if (old->room() == room && before == after) {
    old->set_value_size(value_size);
    return;
  }
  ++epoch_;  // the link to the next row of its bucket moves with it
  if (old->room() == room && keep > 0) {
    memory_bytes_ += after - before;
    *link = static_cast<Row*>(checked(std::realloc(static_cast<void*>(old), after)));
    (*link)->set_value_size(value_size);
    return;
  }
  Row* row = allocate(old->key(), value_size, room);
  row->next_ = old->next_;
  row->version_ = old->version_;
  row->set_dirty(old->dirty());
  row->set_gone(old->gone());
  row->set_used(old->used());
  row->set_type_code(old->type_code());
  if (room.timed && old->room().timed) {
    row->set_timer(old->timer());
  }
  if (room.tagged) {
    row->set_tag_field(old->tag_field());
  }
  std::memcpy(row->value_data(), old->value().data(), keep);
  *link = row;
  release(old);
}

void Rows::chill(Link link) {
  const auto size = (*link)->value_size();
  const auto sum = (*link)->value_sum();
  reshape(link, Row::kSumBytes, (*link)->room(), 0);
  Row* row = *link;
  std::memcpy(row->value_data(), &sum, Row::kSumBytes);
  row->value_bits_ = Row::kCold | static_cast<std::uint32_t>(size);
  ++cold_;
}

bool Rows::worth_chilling(const Row& row) {
  const auto hot = block_bytes(need_of(row.key_size(), row.value_size(), row.room()));
  const auto cold = block_bytes(need_of(row.key_size(), Row::kSumBytes, row.room()));
  return cold + hot / 4 <= hot;
}

void Rows::erase(Slot slot, Link link) {
  unlink(slot, link);
  shrink(table(slot));
}

void Rows::unlink(Slot slot, Link link) {
  auto& in = table(slot);
  Row* row = *link;
  *link = row->next_;
  ++epoch_;
  --in.rows;
  if (row->gone()) {
    --in.gone;
  } else {
    remove_live(slot, row->key());
    key_bytes_ -= row->key_size() + kColdRowBytes;
  }
  release(row);
}

void Rows::add_live(const KeyRef& ref) {
  const auto slot = ref.slot;
  if (groups_ == nullptr) {
    groups_ = std::make_unique<SlotGroups>();
    memory_bytes_ += sizeof(SlotGroups);
  }
  auto& group = (*groups_)[slot.value() / kGroupSlots];
  group.occupied |= std::uint64_t{1} << slot.value() % kGroupSlots;
  ++group.live;
  ++live_;
  if (index_ != nullptr) [[unlikely]] {
    index_->add(ref.key);
  }
}

void Rows::remove_live(Slot slot, ByteView key) {
  auto& group = (*groups_)[slot.value() / kGroupSlots];
  if (live_in(slot) == 0) {
    group.occupied &= ~(std::uint64_t{1} << slot.value() % kGroupSlots);
  }
  --group.live;
  --live_;
  if (index_ != nullptr) [[unlikely]] {
    index_->remove(key);
  }
}

KeyIndex& Rows::index() const {
  if (index_ == nullptr) {
    index_ = std::make_unique<KeyIndex>();
  }
  return *index_;
}

void Rows::release_empty_index() const {
  if (index_ != nullptr && index_->empty()) {
    index_.reset();
  }
}

std::size_t Rows::next_occupied(std::size_t slot) const {
  for (; live_ > 0 && slot < kSlotCount; slot = (slot | (kGroupSlots - 1)) + 1) {
    if (const auto rest = (*groups_)[slot / kGroupSlots].occupied >> slot % kGroupSlots) {
      return slot + static_cast<std::size_t>(std::countr_zero(rest));
    }
  }
  return kSlotCount;
}

void Rows::count_gone(const KeyRef& ref, bool gone) {
  auto& in = table(ref.slot);
  if (gone) {
    ++in.gone;
    remove_live(ref.slot, ref.key);
    key_bytes_ -= ref.key.size() + kColdRowBytes;
  } else {
    --in.gone;
    add_live(ref);
    key_bytes_ += ref.key.size() + kColdRowBytes;
  }
}

// Prefetches the first two rows of the coming buckets, so that their cache misses overlap.
void Rows::resize(SlotTable& in, unsigned bits) {
  const auto size = std::size_t{1} << bits;
  auto** buckets = static_cast<Row**>(checked(std::calloc(size, sizeof(Row*))));
  const auto old_size = in.size();
  Row** old = std::exchange(in.buckets, buckets);
  in.bits = bits & 63;
  ++epoch_;
  constexpr std::size_t kAhead = 8;
  for (std::size_t i = 0; i < std::min(2 * kAhead, old_size); ++i) {
    prefetched(old[i]);
  }
  for (std::size_t i = 0; i < old_size; ++i) {
    if (i + 2 * kAhead < old_size) {
      prefetched(old[i + 2 * kAhead]);
    }
    if (i + kAhead < old_size && old[i + kAhead] != nullptr) {
      prefetch_next(*old[i + kAhead]);
    }
    for (Row* row = old[i]; row != nullptr;) {
      work::charge(work::kElementNs);
      Row* next = row->next_;
      Row*& head = buckets[in.bucket_of(checksum(row->key()))];
      row->next_ = head;
      head = row;
      row = next;
    }
  }
  memory_bytes_ += (size * sizeof(Row*) + kAllocatorHead);
  if (old != nullptr) {
    memory_bytes_ -= (old_size * sizeof(Row*) + kAllocatorHead);
    std::free(old);
  }
}

void Rows::shrink(SlotTable& in) {
  if (in.buckets == nullptr) {
    return;
  }
  if (in.rows == 0) {
    memory_bytes_ -= in.size() * sizeof(Row*) + kAllocatorHead;
    std::free(std::exchange(in.buckets, nullptr));
    in.bits = 0;
  } else if (in.bits > kFirstBits && in.rows < in.size() / 8) {
    resize(in, in.bits - 1);
  }
}

void Rows::next_bucket(std::uint64_t& position, std::vector<const Row*>& out) const {
  const auto before = out.size();
  while (position < kEnd && out.size() == before) {
    const std::uint64_t slot = next_occupied(position >> 48);
    position = std::max(position, slot << 48);
    if (position == kEnd) {
      return;
    }
    const auto& in = table_at(slot);
    const auto within = position & ((std::uint64_t{1} << 48) - 1);
    const auto bucket = within >> (48 - in.bits);
    const auto start = (slot << 48) + (bucket << (48 - in.bits));
    for (const Row* row = in.buckets[bucket]; row != nullptr; row = row->next_) {
      if (start == position || (slot << 48 | checksum(row->key()) >> 16) >= position) {
        work::charge(work::kLookupNs);
        work::push_back(out, row);
      }
    }
    position = start + (std::uint64_t{1} << (48 - in.bits));
  }
}

void Rows::next_buckets(std::uint64_t& position, std::uint64_t end, std::size_t count,
                        std::vector<const Row*>& out) const {
  const auto before = out.size();
  collect_buckets(position, end, count, out);
  work::charge(work::kLookupNs * static_cast<std::int64_t>(out.size() - before));
}

// Takes the first rows of all chains, then their second ones, and so on. It appends without a
// branch, because no predictor can know which buckets are empty and where a chain ends.
void Rows::collect_buckets(std::uint64_t& position, std::uint64_t end, std::size_t count,
                           std::vector<const Row*>& out) const {
  constexpr std::size_t kShortKeyBytes = 32;
  const auto before = out.size();
  auto size = before;
  const auto append = [&out, &size](const Row* row) {
    out[size] = row;
    size += row != nullptr ? 1 : 0;
  };
  out.resize(before + count);
  while (size < before + count) {
    const std::uint64_t slot = next_occupied(position >> 48);
    position = std::max(position, slot << 48);
    if (position >= end) {
      break;
    }
    const auto& in = table_at(slot);
    const unsigned shift = 48 - static_cast<unsigned>(in.bits);
    auto bucket = (position - (slot << 48)) >> shift;
    for (const auto buckets = in.size(); bucket < buckets && size < before + count; ++bucket) {
      append(in.buckets[bucket]);
    }
    position = (slot << 48) + (bucket << shift);
  }
  for (auto first = before; first < size;) {
    const auto last = size;
    out.resize(last + (last - first));
    for (auto at = first; at < last; ++at) {
      const auto address = reinterpret_cast<std::uintptr_t>(out[at]);
      bring_near(out[at]);
      bring_near(reinterpret_cast<const void*>(address + sizeof(Row) + kShortKeyBytes - 1));
    }
    for (; first < last; ++first) {
      append(out[first]->next_);
    }
  }
  out.resize(size);
}

bool Rows::each_key(std::uint64_t& position, std::size_t count,
                    const KeyIndex::Visit& visit) const {
  constexpr std::size_t kBatchBuckets = 256;
  std::vector<const Row*> rows;
  for (std::size_t seen = 0; position < kEnd && seen < count; seen += rows.size()) {
    rows.clear();
    // The table may have shrunk, so that the position is inside a bucket.
    seen == 0 ? next_bucket(position, rows)
              : next_buckets(position, kEnd, std::min(kBatchBuckets, count - seen), rows);
    for (const auto* row : rows) {
      if (!row->gone()) {
        visit(row->key());
      }
    }
  }
  return position >= kEnd;
}

const Row* Rows::random(std::uint64_t draw) const {
  if (live_ == 0) {
    return nullptr;
  }
  Prng prng(draw);
  auto skip = prng.below(live_);
  std::size_t group = 0;
  for (; skip >= (*groups_)[group].live; ++group) {
    skip -= (*groups_)[group].live;
  }
  auto slot = next_occupied(group * kGroupSlots);
  for (; skip >= table_at(slot).live(); slot = next_occupied(slot + 1)) {
    skip -= table_at(slot).live();
  }
  const SlotTable* in = &table_at(slot);
  // The slot is drawn by its weight; within it a bucket, then a row of its chain. The walk behind a
  // bucket without a live row is short: at least an eighth of the buckets hold a row, unless most
  // rows have just been deleted.
  std::vector<const Row*> chain;
  for (auto bucket = prng.below(in->size());; bucket = (bucket + 1) % in->size()) {
    for (const Row* row = in->buckets[bucket]; row != nullptr; row = row->next_) {
      if (!row->gone()) {
        chain.push_back(row);
      }
    }
    if (!chain.empty()) {
      return chain[prng.below(chain.size())];
    }
    if (prng.chance(7, 8)) {  // elsewhere, so that a row behind a long gap is not drawn more often
      bucket = prng.below(in->size());
    }
  }
}

void Rows::take_slot(Rows& from, Slot slot) {
  if (std::as_const(from).table(slot).rows == 0) {
    return;
  }
  const auto& in = table(slot) = std::exchange(from.table(slot), {});
  CHECK(in.gone == 0);
  if (groups_ == nullptr) {
    groups_ = std::make_unique<SlotGroups>();
    memory_bytes_ += sizeof(SlotGroups);
  }
  const auto bucket_bytes = in.size() * sizeof(Row*) + kAllocatorHead;
  for (auto* const rows : {this, &from}) {
    const std::size_t sign = rows == this ? 1 : SIZE_MAX;
    auto& group = (*rows->groups_)[slot.value() / kGroupSlots];
    group.occupied ^= std::uint64_t{1} << slot.value() % kGroupSlots;
    group.live += sign * in.live();
    rows->live_ += sign * in.live();
    rows->memory_bytes_ += sign * bucket_bytes;
    ++rows->epoch_;
  }
}

void Rows::count_taken(Rows& from, std::uint64_t& position, std::vector<const Row*>& out) {
  constexpr std::size_t kBatchBuckets = 128;
  const auto move = [&](std::size_t Rows::* counter, std::size_t amount) {
    this->*counter += amount;
    from.*counter -= amount;
  };
  out.clear();
  collect_buckets(position, kEnd, kBatchBuckets, out);
  for (const auto* const row : out) {
    const auto need = need_of(row->key_size(), row->stored_size(), row->room());
    move(&Rows::memory_bytes_, block_bytes(need) + kAllocatorHead);
    move(&Rows::key_bytes_, row->key_size() + kColdRowBytes);
    move(&Rows::cold_, row->cold() ? 1 : 0);
  }
}

bool Rows::free_slice(std::size_t count) {
  index_.reset();
  if (groups_ == nullptr) {  // it has never had a row, or is freed already
    return false;
  }
  for (std::size_t freed = 0; free_at_ < kSlotCount; ++free_at_) {
    auto* const page = pages_[free_at_ / kPageSlots].get();
    if (page == nullptr) {
      free_at_ += kPageSlots - 1;
      continue;
    }
    auto& in = (*page)[free_at_ % kPageSlots];
    for (std::size_t i = in.size(); i-- > 0;) {
      if (constexpr std::size_t kAhead = 16; i >= kAhead) {
        bring_near(in.buckets[i - kAhead]);
      }
      while (Row* row = in.buckets[i]) {
        if (freed++ == count) {
          return true;
        }
        in.buckets[i] = row->next_;
        --in.rows;
        release(row);
      }
      if (in.bits > 0 && i == (in.size() >> 1)) {
        in.bits =
            (in.bits - 1) & 63;  // the upper half is empty: not walked again by the next slice
      }
    }
    std::free(std::exchange(in.buckets, nullptr));
  }
  pages_ = {};
  groups_.reset();
  live_ = cold_ = memory_bytes_ = key_bytes_ = 0;
  return false;
}

Row* Rows::allocate(ByteView key, std::size_t value_size, Room room) {
  CHECK_LT(key.size(), Row::kMaxKeyBytes);
  CHECK_LE(value_size, Row::kMaxBytes);
  const auto bytes = block_bytes(need_of(key.size(), value_size, room));
  Row* row = new (checked(std::malloc(bytes))) Row;
  memory_bytes_ += bytes + kAllocatorHead;
  row->key_bits_ = static_cast<std::uint32_t>(key.size()) << Row::kFlagBits;
  row->set_bit(Row::kTimed, room.timed);
  row->set_bit(Row::kTagged, room.tagged);
  row->set_value_size(value_size);
  if (room.timed) {
    row->set_timer(Row::kNoTimer);
  }
  std::memcpy(const_cast<char*>(row->key_data()), key.data(), key.size());
  return row;
}

void Rows::release(Row* row) {
  cold_ -= row->cold() ? 1 : 0;
  memory_bytes_ -=
      block_bytes(need_of(row->key_size(), row->stored_size(), row->room())) + kAllocatorHead;
  std::free(static_cast<void*>(row));
}

}  // namespace kvorum::kv
