#include "kv/storage/table.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "base/work_containers.h"
#include "kv/storage/checkpoint_encoder.h"
#include "kv/storage/undo.h"

namespace kvorum::kv {
namespace {

// What a changed row takes in a batch besides its own bytes, roughly.
constexpr std::size_t kDirtyOverhead = 32;
constexpr std::int64_t kExpiryNs = 1500;
constexpr std::int64_t kRollBackNs = 500;

std::uint64_t mix(std::uint64_t z) {
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
  z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
  return z ^ (z >> 31);
}

// Keeps a branch a branch. GCC otherwise computes both outcomes, and picks one.
[[gnu::always_inline]] inline bool is_rarely_true(bool condition) {
  return __builtin_expect_with_probability(static_cast<long>(condition), 0, 0.99) != 0;
}

// Summed, not XORed, so that equal differences don't cancel out (docs/internals/repair.md). Each
// part goes through the mixer behind the one before, so exchanging two parts changes the result.
[[gnu::always_inline]] inline std::uint64_t mix_fingerprint(std::uint64_t key_hash, Version version,
                                                            std::optional<WallMs> deadline,
                                                            std::uint32_t tag,
                                                            std::uint64_t value_sum, Type type) {
  auto h = mix(key_hash + 0x9e3779b97f4a7c15);
  h = mix(h + version.packed);
  if (is_rarely_true(deadline.has_value())) {
    h = mix(h + 1 + static_cast<std::uint64_t>(deadline->value()));
  }
  if (tag != 0) {
    h = mix(h + 1 + tag);
  }
  h = mix(h + value_sum);
  return is_rarely_true(type != Type::kString) ? mix(h + static_cast<std::uint64_t>(type)) : h;
}

}  // namespace

std::uint64_t Table::fingerprint(std::uint64_t key_hash, const Row& row,
                                 const Large* collection) const {
  const auto value_sum = collection != nullptr ? collection->digest() : row.value_sum();
  return mix_fingerprint(key_hash, row.version(), deadlines_.of(row), row.tag(), value_sum,
                         row.type());
}

std::uint64_t Table::fingerprint(std::uint64_t key_hash, const StoredRow& row,
                                 std::uint64_t value_sum) {
  return mix_fingerprint(key_hash, row.version, row.deadline, row.tag, value_sum,
                         row.type == kPagedString ? Type::kString : row.type);
}

[[gnu::always_inline]] inline Spot Table::spot_at(const KeyRef& key, Rows::Link link) const {
  Spot spot(key);
  spot.link = link;
  spot.epoch = rows_.epoch();
  if (link != nullptr && !(*link)->gone()) {
    (*link)->set_used(true);
    spot.row = *link;
  }
  return spot;
}

Spot Table::look(const KeyRef& key) const { return spot_at(key, rows_.find(key)); }

Spot Table::look(ByteView key) const {
  if (last_.epoch != rows_.epoch() || last_.link == nullptr || (*last_.link)->key() != key) {
    const KeyRef ref(key);
    last_ = {rows_.find(ref), rows_.epoch(), ref.hash, ref.slot};
  }
  return spot_at({key, last_.hash, last_.slot}, last_.link);
}

void Table::prefetch(std::span<const KeyRef> keys) const {
  constexpr int kChainDepth = 3;
  for (const auto& key : keys) {
    rows_.prefetch_slot(key.slot);
  }
  for (const auto& key : keys) {
    rows_.prefetch_bucket(key.slot, key.hash);
  }
  struct Search {
    const Row* row;
    const KeyRef* key;
  };
  CHECK_LE(keys.size(), kPrefetchKeys);
  std::array<Search, kPrefetchKeys> searches;
  std::size_t open = 0;
  const auto add = [&](const Row* row, const KeyRef* key) {
    searches[open] = {row, key};
    open += row != nullptr ? 1 : 0;
  };
  for (const auto& key : keys) {
    add(rows_.prefetch_row(key.slot, key.hash), &key);
  }
  for (int depth = 0; depth < kChainDepth; ++depth) {
    for (const auto [row, key] : std::span(searches.data(), std::exchange(open, 0))) {
      if (row->key() == key->key) {
        Rows::prefetch_rest(*row);
        deadlines_.prefetch(*row);
      } else {
        add(Rows::prefetch_next(*row), key);
      }
    }
  }
}

void Table::note_length(const KeyRef& ref, const Row& row) {
  const bool is_handle = !row.is_flat_string() && Large::id_of(row.value());
  if (row.value_size() > kShortValueBytes || is_handle) {
    long_keys_.set(ref.hash % long_keys_.size());
  }
}

void Table::note_before(const Spot& spot) {
  if (encoder_ != nullptr && spot.link != nullptr) {
    encoder_->before_change(**spot.link, spot.ref.slot);
  }
  if (undo_ != nullptr) {
    undo_->note(spot);
  }
  if (feed_ != nullptr) [[unlikely]] {
    note_for_feed(spot);
  }
}

Rows::Link Table::reshape(Rows::Link link, std::size_t value_size, Room room, std::size_t keep) {
  const Row* before = *link;
  rows_.reshape(link, value_size, room, keep);
  if (*link != before) {
    deadlines_.moved(*link);
  }
  return link;
}

void Table::put(const Spot& spot, ByteView value, Version version, std::optional<WallMs> deadline,
                Type type, std::uint32_t tag) {
  note_before(spot);
  Rows::Link link = spot.link;
  const TypeFields fields(type, tag);
  const Room room{deadline.has_value(), fields.tag != 0};
  std::size_t bytes_before = 0;
  if (link == nullptr) {
    link = rows_.insert(spot.ref, value.size(), room);
    (*link)->set_used(true);
  } else {
    bytes_before = (*link)->bytes();
    if (spot.row != nullptr) {
      before_change(spot);
      if (!spot.row->is_flat_string()) {
        leave(*spot.row);
      }
    } else {
      (*link)->set_gone(false);
      rows_.count_gone(spot.ref, false);
    }
    if (!deadline) {
      deadlines_.remove(*link);
    }
    reshape(link, value.size(), room, 0);
  }
  Row& row = **link;
  row.set_type(fields);
  work::in_steps(value, [to = row.value_data()](ByteView piece) mutable {
    to = std::copy(piece.begin(), piece.end(), to);
  });
  if (deadline) {
    deadlines_.set(&row, *deadline);
  }
  after_change(spot.ref, row, version, bytes_before);
}

void Table::splice(const Spot& spot, std::size_t offset, ByteView part, Version version) {
  if (spot.row == nullptr) {
    put(spot, {}, version, std::nullopt);
    splice(look(spot.ref), offset, part, version);
    return;
  }
  note_before(spot);
  before_change(spot);
  const auto bytes_before = spot.row->bytes();
  const auto old_size = spot.row->value_size();
  const auto size = std::max(old_size, offset + part.size());
  Row& row = **reshape(spot.link, size, spot.row->room(), old_size);
  if (offset > old_size) {
    std::memset(row.value_data() + old_size, 0, offset - old_size);
  }
  if (!part.empty()) {
    std::memcpy(row.value_data() + offset, part.data(), part.size());
  }
  after_change(spot.ref, row, version, bytes_before);
}

// Of all that before_change() takes back, only the digest depends on the deadline.
void Table::set_deadline(const Spot& spot, std::optional<WallMs> deadline, Version version) {
  note_before(spot);
  const auto* const collection = large(*spot.row);
  const auto value_sum = collection != nullptr ? collection->digest() : spot.row->value_sum();
  const auto fingerprint_of = [&](const Row& row) {
    return mix_fingerprint(spot.ref.hash, row.version(), deadlines_.of(row), row.tag(), value_sum,
                           row.type());
  };
  const auto before = fingerprint_of(*spot.row);
  const auto size = spot.row->value_size();
  const auto bytes_before = spot.row->bytes();
  if (deadline) {
    reshape(spot.link, size, {true, spot.row->room().tagged}, size);
    deadlines_.set(*spot.link, *deadline);
  } else {
    deadlines_.remove(*spot.link);
  }
  Row& row = **spot.link;
  row.set_version(version);
  sketch_counts_.forget(spot.ref, row);
  add_to_digest(spot.ref, fingerprint_of(row) - before);
  mark(spot.ref, row, bytes_before);
}

void Table::erase(const Spot& spot) {
  note_before(spot);
  deletions_.record(spot.ref.hash);
  before_change(spot);
  leave(*spot.row);
  const auto bytes_before = spot.row->bytes();
  deadlines_.remove(*spot.link);
  // The key stays until the disk has heard of it, without its value.
  reshape(spot.link, 0, {}, 0);
  Row& row = **spot.link;
  row.set_gone(true);
  rows_.count_gone(spot.ref, true);
  mark(spot.ref, row, bytes_before);
}

void Table::purge(WallMs now) {
  while (deadlines_.first() && *deadlines_.first() <= now) {
    // A copy: the spot borrows the key, and the row moves when it is erased.
    const Bytes key(deadlines_.first_row()->key());
    erase(look(key));
    ++expired_;
    if (listener() != nullptr) {
      listener_->on_event({kExpiredEvents, "expired", key});
    }
    work::charge(kExpiryNs);
  }
}

std::vector<Table::HiddenRow> Table::hide_due(WallMs now) {
  std::vector<HiddenRow> hidden;
  while (deadlines_.first() && *deadlines_.first() <= now) {
    work::charge(kExpiryNs);
    work::push_back(hidden, {deadlines_.first_row(), *deadlines_.first()});
    const auto spot = look(hidden.back().row->key());
    if (feed_ != nullptr) {
      note_for_feed(spot);
    }
    deletions_.record(spot.ref.hash);
    before_change(spot);
    deadlines_.remove(rows_.detach(spot.ref.slot, spot.link));
  }
  return hidden;
}

void Table::put_back(const std::vector<HiddenRow>& hidden) {
  for (const auto& [row, deadline] : hidden) {
    work::charge(kRollBackNs);
    const KeyRef ref(row->key());
    if (auto* const link = rows_.find(ref)) {
      CHECK((*link)->gone(), "the trial's write of an expired key was not undone");
      rows_.erase(ref.slot, link);
    }
    rows_.attach(ref, row);
    deadlines_.set(row, deadline);
    include(ref, *row);
  }
}

bool Table::load(const KeyRef& key, const StoredRow& stored, bool cold) {
  const auto& deadline = stored.deadline;
  auto value = stored.value;
  if (Large::id_of(stored.type, value)) {
    auto large = Large::load(room_, collection_type(stored.type), value, loaded_);
    if (!large) {
      return false;
    }
    value = value.substr(0, Large::kHandleBytes);
    last_id_ = std::max(last_id_, large->id());
    large_bytes_ -= large->memory_bytes() - sizeof(Large);  // counted when they came
    keep(std::move(*large));
  }
  const auto spot = look(key);
  if (spot.link != nullptr) {
    // A row given twice: the last one stands.
    put(spot, value, stored.version, deadline, stored.type, stored.tag);
    return true;
  }
  const TypeFields fields(stored.type, stored.tag);
  auto* const link = rows_.insert(key, value.size(), {deadline.has_value(), fields.tag != 0});
  Row& row = **link;
  if (!value.empty()) {
    std::memcpy(row.value_data(), value.data(), value.size());
  }
  if (deadline) {
    deadlines_.set(&row, *deadline);
  }
  row.set_type(fields);
  row.set_version(stored.version);
  include(spot.ref, row);
  if (cold && large(row) == nullptr && Rows::worth_chilling(row)) {
    chill(link);
  }
  return true;
}

void Table::chill(Rows::Link link) {
  rows_.chill(link);
  deadlines_.moved(*link);
}

bool Table::evict(std::size_t count) {
  // The third time round: the first may have begun anywhere, the second took what the first left.
  constexpr unsigned kLaps = 3;
  std::vector<const Row*> bucket;
  for (std::size_t seen = 0; seen < count && laps_ < kLaps; seen += bucket.size()) {
    bucket.clear();
    const auto here = hand_;
    rows_.next_bucket(hand_, bucket);
    for (const auto* row : bucket) {
      if (!row->gone() && large(*row) != nullptr) {
        if (!evict_chunks(*row, seen, count)) {
          hand_ = here;  // it goes on there
          return true;
        }
        continue;
      }
      if (row->cold() || !Rows::worth_chilling(*row)) {
        continue;  // without hashing its key
      }
      const auto link = rows_.find(KeyRef(row->key()));
      const bool used = row->used();
      (*link)->set_used(false);
      if (!used && !row->dirty() && !room_.keeps(row->version().packed)) {
        chill(link);
        laps_ = 0;
      }
    }
    if (hand_ >= Rows::kEnd) {
      hand_ = 0;
      ++laps_;
    }
  }
  return laps_ < kLaps;
}

void Table::restore(const Spot& spot, ByteView value) {
  CHECK(spot.row->cold());
  Row& row = **reshape(spot.link, value.size(), spot.row->room(), 0);
  if (!value.empty()) {
    std::memcpy(row.value_data(), value.data(), value.size());
  }
  sketch_counts_.forget(spot.ref, row);
  laps_ = 0;
}

Rows Table::drop(bool lists_keys) {
  if (listener() != nullptr) {
    listener_->on_flush();
  }
  lists_keys ? deletions_.record_flush(rows_) : deletions_.record_flush();
  deadlines_.clear();
  expiring_hashes_ = {};
  sketch_counts_ = {};
  digest_ = scrub_digest_ = logical_bytes_ = 0;
  queue_keys_ = 0;
  dirty_.clear();
  dirty_row_bytes_ = dirty_chunk_bytes_ = copied_bytes_ = 0;
  long_keys_.reset();
  longest_value_ = 0;
  had_sparse_string_ = false;
  hand_ = laps_ = 0;
  larges_.merge(detached_);
  dropped_.push_back(std::exchange(larges_, {}));
  large_bytes_ = cold_chunks_ = chunk_hand_ = 0;
  gone_.clear();  // with their generation
  feed_.reset();
  touched_keys_.clear();
  return std::exchange(rows_, Rows());
}

std::size_t Table::memory_bytes() const {
  return rows_.memory_bytes() + deadlines_.memory_bytes() + dirty_.size() * sizeof(std::uint64_t) +
         large_bytes_ + expiring_hashes_.memory_bytes() + sketch_counts_.memory_bytes();
}

std::size_t Table::key_bytes() const {
  const auto stream = feed_ != nullptr ? larges_.find(feed_->collection) : larges_.end();
  return rows_.key_bytes() + deadlines_.used_bytes() + larges_.size() * sizeof(Large) +
         expiring_hashes_.memory_bytes() +
         (stream != larges_.end() ? stream->second.memory_bytes() : 0);
}

std::size_t Table::undo_bytes() const { return undo_ != nullptr ? undo_->bytes() : 0; }

std::optional<WallMs> Table::next_deadline() const {
  const auto key = deadlines_.first();
  const auto field = expiring_hashes_.first();
  return key && field ? std::min(key, field) : key ? key : field;
}

void Table::include(const KeyRef& ref, const Row& row) {
  sketch_counts_.forget(ref, row);
  const auto* const collection = large(row);
  add_to_digest(ref, fingerprint(ref.hash, row, collection));
  logical_bytes_ += logical_bytes(row, collection);
  queue_keys_ += may_be_queue(row.type()) ? 1 : 0;
  const bool is_paged = collection != nullptr && row.is_paged();
  longest_value_ =
      std::max(longest_value_, is_paged ? collection->size() * page_bytes_ : row.value_size());
  if (const FieldTtls ttls(collection); !ttls.empty()) {
    expiring_hashes_.add(ttls.earliest(), row.key());
  }
  if (!row.cold()) {  // put_back(): its length was noted before
    note_length(ref, row);
  }
}

void Table::before_change(const Spot& spot) {
  const auto& row = *spot.row;
  const auto* const collection = large(row);
  add_to_digest(spot.ref, -fingerprint(spot.ref.hash, row, collection));
  logical_bytes_ -= logical_bytes(row, collection);
  queue_keys_ -= may_be_queue(row.type()) ? 1 : 0;
  if (const FieldTtls ttls(collection); !ttls.empty()) {
    expiring_hashes_.remove(ttls.earliest(), row.key());
  }
}

void Table::after_change(const KeyRef& ref, Row& row, Version version, std::size_t bytes_before) {
  row.set_version(version);
  include(ref, row);
  mark(ref, row, bytes_before);
}

void Table::mark(const KeyRef& ref, Row& row, std::size_t bytes_before) {
  CHECK(!row.cold(), "a row changes, and its value is not here to be written with it");
  if (listener() != nullptr) {
    listener_->on_key_changed(row.key());
  }
  if (row.dirty()) {
    dirty_row_bytes_ += row.bytes() - bytes_before;  // wraps around where the row shrank
    if (row.copied() && !KVORUM_MUTANT(kRewriteMissesChange)) [[unlikely]] {
      row.set_copied(false);
      copied_bytes_ -= bytes_before + kDirtyOverhead;
    }
    return;
  }
  set_dirty(row, Rows::position(ref));
}

void Table::set_dirty(Row& row, std::uint64_t position) {
  row.set_dirty(true);
  row.set_parity(parity_);
  dirty_.push_back(position);
  dirty_row_bytes_ += row.bytes() + kDirtyOverhead;
}

void Table::set_copied(Row& row) {
  if (row.dirty() && !row.copied()) {
    row.set_copied(true);
    copied_bytes_ += row.bytes() + kDirtyOverhead;
  }
}

void Table::set_digest_listener(DigestListener* listener) {
  CHECK(listener == nullptr || digest_listener_ == nullptr);
  digest_listener_ = listener;
}

void Table::notify_digest_listener(const KeyRef& ref, std::uint64_t amount) {
  digest_listener_->on_changed(ref, amount);
}

}  // namespace kvorum::kv
