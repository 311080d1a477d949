// The large collections of a table: its rows name them.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "kv/storage/string_value.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

namespace {

// Null unless the row's value is a handle.
template <class Larges>
[[gnu::always_inline]] inline auto* large_named_by(Larges& larges, const Row& row) {
  const auto id = row.is_flat_string() || row.cold() ? std::nullopt : Large::id_of(row.value());
  return id ? &larges.at(*id) : nullptr;
}

}  // namespace

const Large* Table::large_of_collection(const Row& row) const {
  return large_named_by(larges_, row);
}

Large* Table::find_large(const Row& row) { return large_named_by(larges_, row); }

Elements Table::elements(const Row& row) const {
  const auto* const large = this->large(row);
  return large != nullptr ? Elements(*large) : Elements(row.type(), row.value());
}

std::size_t Table::value_bytes(const Row& row) const {
  if (row.is_paged()) {
    return StringValue(*this, &row).size();
  }
  const auto* const large = this->large(row);
  return large != nullptr ? large->value_bytes() : row.value_size();
}

void Table::count(const Large& large) {
  large_bytes_ += large.memory_bytes();
  cold_chunks_ += large.cold();
  dirty_chunk_bytes_ += large.dirty_bytes();
}

void Table::discount(const Large& large) {
  large_bytes_ -= large.memory_bytes();
  cold_chunks_ -= large.cold();
  dirty_chunk_bytes_ -= large.dirty_bytes();
}

void Table::keep(Large large) {
  const auto id = large.id();
  const auto [at, is_new] = larges_.emplace(id, std::move(large));
  CHECK(is_new, "two rows name one collection");
  count(at->second);
  had_sparse_string_ = had_sparse_string_ || at->second.marks() == Packed::kSparsePages;
  gone_.erase(id);  // it only moved, or is put back
  detached_.erase(id);
}

// The row's value goes, and with it the collection that it names.
void Table::leave(const Row& row) {
  auto* const large = find_large(row);
  if (large == nullptr) {
    return;
  }
  discount(*large);
  detached_.insert(larges_.extract(large->id()));
}

void Table::release_detached(std::size_t count) {
  for (; count > 0 && !detached_.empty(); --count) {
    auto& [id, large] = *detached_.begin();
    if (auto rows = large.rows(); !rows.empty()) {
      gone_[id] = std::move(rows);
    }
    lazily_freed_ += large.leave(loose_) ? 1 : 0;
    detached_.erase(detached_.begin());
  }
}

Large Table::copy_of(const Large& large) {
  auto copy = large;
  copy.move_to(++last_id_);
  return copy;
}

Large Table::extract(const Spot& spot) {
  note_before(spot);  // a checkpoint in progress may number its chunks
  auto large = *find_large(*spot.row);
  erase(spot);
  return large;
}

void Table::put(const Spot& spot, Large large, Version version, std::optional<WallMs> deadline,
                std::uint32_t tag) {
  const auto handle = large.handle();
  const auto type = (large.marks() & Packed::kPages) != 0 ? kPagedString : large.type();
  keep(std::move(large));
  put(spot, handle, version, deadline, type, tag);
}

Large& Table::change(const Spot& spot) {
  note_before(spot);
  before_change(spot);
  auto& large = *find_large(*spot.row);
  discount(large);
  return large;
}

void Table::changed(const Spot& spot, Version version) {
  count(*find_large(*spot.row));
  after_change(spot.ref, **spot.link, version, spot.row->bytes());
}

bool Table::load_chunk(ByteView key, ByteView value, bool cold) {
  const auto place = place_of_chunk(key);
  const auto type = type_of_chunk(value);
  if (!place || !type) {
    return false;
  }
  const auto& chunk = loaded_[place->collection].add(
      *type, place->number, value.substr(1), cold && !is_feed_collection(place->collection));
  large_bytes_ += Chunks::memory_of(chunk.sums);
  return true;
}

bool Table::is_loaded() const {
  if (feed_ == nullptr) {
    return loaded_.empty();
  }
  const auto* const row = find(feed_->key);
  const auto* const stream = row != nullptr && row->type() == Type::kStream ? large(*row) : nullptr;
  return loaded_.empty() && stream != nullptr && is_feed_collection(stream->id()) &&
         stream->cold() == 0;
}

bool Table::restore(const ColdRow& chunk, const std::optional<Bytes>& stored) {
  const auto place = place_of_chunk(chunk.key);
  const auto found = larges_.find(place->collection);
  if (found == larges_.end()) {
    return true;
  }
  laps_ = 0;
  discount(found->second);
  const bool has_it = stored && !stored->empty();
  const bool whole = found->second.restore(
      place->number, chunk, has_it ? std::optional(ByteView(*stored).substr(1)) : std::nullopt);
  count(found->second);
  return whole;
}

// False: it was too much for this time.
bool Table::evict_chunks(const Row& row, std::size_t& seen, std::size_t count) {
  auto& large = *find_large(row);
  if (chunk_hand_ != 0 && !larges_.contains(hand_in_)) {
    chunk_hand_ = 0;
  }
  if ((chunk_hand_ != 0 && hand_in_ != large.id()) || is_feed_collection(large.id())) {
    return true;
  }
  hand_in_ = large.id();
  discount(large);
  bool any = false;
  do {
    chunk_hand_ = large.evict(chunk_hand_, any);
  } while (chunk_hand_ != 0 && ++seen < count);
  this->count(large);
  laps_ = any ? 0 : laps_;
  return chunk_hand_ == 0;
}

std::size_t Table::awaiting_free() const {
  auto count = detached_.size() + (loose_.empty() ? 0 : 1);
  for (const auto& larges : dropped_) {
    count += larges.size();
  }
  return count;
}

bool Table::free_some(std::size_t count) {
  if (detached_.empty() && dropped_.empty() && loose_.empty()) {
    return false;  // as before most writes of scripts and transactions
  }
  release_detached(count);
  while (count > 0 && !dropped_.empty()) {
    auto& larges = dropped_.back();
    for (; count > 0 && !larges.empty(); --count) {
      lazily_freed_ += larges.begin()->second.leave(loose_) ? 1 : 0;
      larges.erase(larges.begin());
    }
    if (larges.empty()) {
      dropped_.pop_back();
    }
  }
  return Chunks::free_some(loose_, count) || !dropped_.empty() || !detached_.empty();
}

}  // namespace kvorum::kv
