// One generation's rows with all that must stay in step with them: deadlines, the digest, and what
// the disk does not know yet. Every change goes through here.
#pragma once

#include <bitset>
#include <boost/unordered/unordered_map.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "kv/base/job_shape.h"
#include "kv/base/key_listener.h"
#include "kv/storage/deadlines.h"
#include "kv/storage/deletions.h"
#include "kv/storage/expiring_hashes.h"
#include "kv/storage/feed_state.h"
#include "kv/storage/field_ttls.h"
#include "kv/storage/large.h"
#include "kv/storage/rows.h"
#include "kv/storage/sketch_counts.h"
#include "model/clock_offset.h"

namespace kvorum::kv {

// A key looked up: where it lies, if it does. Good until the next change of the table.
struct Spot {
  explicit Spot(const KeyRef& key) : ref(key) {}

  KeyRef ref;
  Rows::Link link = nullptr;  // may be a row that is gone
  const Row* row = nullptr;   // null: no such row for a reader
  std::uint64_t epoch = 0;    // Rows::epoch() at the lookup
};

// As the disk has it.
struct StoredRow {
  Version version;
  std::optional<WallMs> deadline;
  Type type = Type::kString;
  std::uint32_t tag = 0;
  ByteView value;
};

// Follows the digest of some of a table's keys. A table has at most one.
class DigestListener {
 public:
  virtual ~DigestListener() = default;
  // The key's part of the table's digest changes by that amount.
  virtual void on_changed(const KeyRef& ref, std::uint64_t amount) = 0;
};

class CheckpointEncoder;
class MemoryObserver;
class MemoryScope;
class Rewriter;
class Undo;

class Table {
 public:
  static constexpr std::size_t kKeyOverhead = 48;   // in logical_bytes()
  static constexpr std::size_t kChunksPerPage = 4;  // the size of a string's page, in chunk_bytes

  // Of chunks of large collections: those that take more than four times as much.
  explicit Table(std::size_t chunk_bytes, std::size_t max_value_bytes = Row::kMaxBytes)
      : page_bytes_(kChunksPerPage * chunk_bytes) {
    room_.most = std::min(chunk_bytes, max_value_bytes / 4);
  }
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  const Row* find(ByteView key) const { return look(key).row; }
  // Statistics, the memory limit and the command itself look up the same key in turn, so the last
  // result is reused.
  Spot look(ByteView key) const;
  Spot look(const KeyRef& key) const;
  // Makes a spot valid again after changes. It searches only if rows were added or removed.
  const Spot& refresh(Spot& spot) const {
    if (spot.epoch != rows_.epoch()) {
      return spot = look(spot.ref);
    }
    spot.row = spot.link != nullptr && !(*spot.link)->gone() ? *spot.link : nullptr;
    return spot;
  }
  std::optional<WallMs> deadline(const Row& row) const { return deadlines_.of(row); }
  // Brings the rows and deadlines of at most kPrefetchKeys keys into the processor's cache. Their
  // cache misses overlap, whereas those of one lookup follow one another.
  static constexpr std::size_t kPrefetchKeys = 32;
  void prefetch(std::span<const KeyRef> keys) const;
  // False only if the key is absent or has at most kShortValueBytes. Causes no cache miss.
  static constexpr std::size_t kShortValueBytes = 256;
  bool may_be_long(ByteView key) const { return long_keys_[checksum(key) % long_keys_.size()]; }
  // True only if no `count` strings together exceed `bytes`. Replicas may differ in this.
  bool strings_fit(std::size_t count, std::size_t bytes) const {
    return !had_sparse_string_ && count * longest_value_ <= bytes;
  }

  void put(const Spot& spot, ByteView value, Version version, std::optional<WallMs> deadline,
           Type type = Type::kString, std::uint32_t tag = 0);

  // Of a row that is a collection.
  Elements elements(const Row& row) const;
  // Bytes of the row's value, wherever they are.
  std::size_t value_bytes(const Row& row) const;
  // Null: its value lies in the row.
  const Large* large(const Row& row) const {
    return row.is_flat_string() ? nullptr : large_of_collection(row);
  }
  bool has_large() const { return !larges_.empty(); }
  // Whether it has had a sparse string since the last drop(). Only those exceed the value size
  // limit.
  bool may_have_sparse_string() const { return had_sparse_string_; }
  bool is_large(ByteView bytes) const { return bytes.size() > 4 * room_.most; }
  Large make_large(const Elements& from) { return {room_, ++last_id_, from}; }
  Large copy_of(const Large& large);
  // Deletes the key, and returns its large collection for put() under another key.
  Large extract(const Spot& spot);
  void put(const Spot& spot, Large large, Version version, std::optional<WallMs> deadline,
           std::uint32_t tag = 0);
  // The page size of paged strings; part of the disk format.
  std::size_t page_bytes() const { return page_bytes_; }
  // What is done to a row's large collection stands between these two.
  Large& change(const Spot& spot);
  void changed(const Spot& spot, Version version);
  // From now on cold chunks may be looked at, and are noted here; null: no longer. Changes made
  // meanwhile are undone.
  void try_out(std::vector<ColdRow>* missing) { room_.missing = missing; }

  void set_listener(KeyListener* listener) { listener_ = listener; }
  // Null if nobody listens, or if the changes will be undone.
  KeyListener* listener() const { return room_.missing == nullptr ? listener_ : nullptr; }

  // Writes `part` at `offset` into the value, which is made (without a deadline) or grows with
  // zeros if need be.
  void splice(const Spot& spot, std::size_t offset, ByteView part, Version version);
  void set_deadline(const Spot& spot, std::optional<WallMs> deadline, Version version);
  void erase(const Spot& spot);
  // Deletes what is due at `now`.
  void purge(WallMs now);
  // For a trial: hides what purge() would delete, cold or not, until put_back(). Changes in between
  // must be undone first, and the caller needs a savepoint of deletions().
  struct HiddenRow {
    Row* row = nullptr;
    WallMs deadline;
  };
  std::vector<HiddenRow> hide_due(WallMs now);
  void put_back(const std::vector<HiddenRow>& hidden);
  std::vector<Bytes> due_keys(WallMs now, std::size_t limit) const {
    return deadlines_.due_keys(now, limit);
  }
  // Back from the disk: a row that it knows. `cold`: without its value, if that is worth it. False:
  // it is a large collection, and its chunks, which come first, are not all there.
  bool load(const KeyRef& key, const StoredRow& row, bool cold);
  bool load_chunk(ByteView key, ByteView value, bool cold);
  // Whether all chunks that came belong to a row, and the feed has its stream.
  bool is_loaded() const;

  // Rows, and chunks, that are on the disk alone; whoever needs a value must restore() it first.
  std::size_t cold() const { return rows_.cold() + cold_chunks_; }
  std::size_t cold_chunks() const { return cold_chunks_; }
  // Second chance (CLOCK): makes those of the next `count` rows cold that nobody looked up since
  // the last time round. Only of rows that the disk knows: call it only while no checkpoint is in
  // progress. False: no row is left that could become cold, until the next checkpoint or restore().
  bool evict(std::size_t count);
  // As ChunkRoom::kept. It must stay valid until it is replaced.
  void keep(std::span<const std::uint64_t> versions) { room_.kept = versions; }
  // Gives a cold row its value back.
  void restore(const Spot& spot, ByteView value);
  // The same of a chunk, from its row on the disk. False: damage.
  bool restore(const ColdRow& chunk, const std::optional<Bytes>& stored);

  // Forgets every row and hands the memory over, to be freed later. A checkpoint in progress must
  // have encoded all records. With `lists_keys`, deletions() learns which keys there were.
  Rows drop(bool lists_keys = false);
  // Whether the checkpoints so far have taken all changes of keys and chunks.
  bool is_clean() const {
    return encoder_ == nullptr && dirty_.empty() && gone_.empty() && detached_.empty();
  }
  // For a split: moves the keys of a clean table to empty ones, each slot to parts[part_of(slot)].
  // The caller supplies their digests, because computing them would read all values. Only drop()
  // may follow.
  struct Part {
    Table* table = nullptr;
    std::uint64_t digest = 0;
  };
  void divide(std::span<const Part> parts, const std::function<std::size_t(Slot)>& part_of);
  // Frees some of the large collections that are gone; true while more is left.
  bool free_some(std::size_t count);
  // Collections that wait for free_some(), and those that it has begun to free in slices.
  std::size_t awaiting_free() const;
  std::uint64_t lazily_freed() const { return lazily_freed_; }

  // Of the running command; null if it has no limit (kv/commands/memory_limit.h).
  MemoryScope*& memory_scope() const { return memory_scope_; }
  MemoryObserver*& memory_observer() const { return memory_observer_; }

  // Deadlines are log times. drop() keeps the offset.
  ClockOffset clock_offset() const { return clock_offset_; }
  void set_clock_offset(ClockOffset offset) { clock_offset_ = offset; }

  SketchCounts& sketch_counts() const { return sketch_counts_; }

  Deletions& deletions() { return deletions_; }
  const Deletions& deletions() const { return deletions_; }

  // Null if it has no change feed (kv/commands/streams/feed.h). drop() removes it.
  const std::shared_ptr<const Feed>& feed() const { return feed_; }
  void set_feed(std::shared_ptr<const Feed> feed) { feed_ = std::move(feed); }
  bool is_feed(ByteView key) const { return feed_ != nullptr && feed_->key == key; }
  // True after the partition's first entry of cluster version 21. A feed then records its last
  // trimmed entry, and gives no entry the sequence number 0.
  bool has_exact_feed_positions() const { return has_exact_feed_positions_; }
  void set_exact_feed_positions(bool is_on) { has_exact_feed_positions_ = is_on; }
  // While it is on, the keys that the feed covers are added to touched_keys() before they change.
  void collect_touched_keys(bool on) { collects_touched_keys_ = on; }
  TouchedKeys& touched_keys() { return touched_keys_; }
  // What an evaluation, which appends nothing, can predict.
  std::uint64_t digest_without_feed() const;

  const Rows& rows() const { return rows_; }
  std::size_t size() const { return rows_.live(); }
  bool may_hold_queue() const { return queue_keys_ > 0; }  // a list, sorted set or stream
  // What commands have taken since the caller reset it. It is not stored.
  Taken& taken() const { return taken_; }
  std::uint64_t digest() const { return digest_; }
  // Null removes it. drop() does not call it.
  void set_digest_listener(DigestListener* listener);
  // What a key adds to it. `value_sum` is the checksum of the value, or a collection's digest.
  static std::uint64_t fingerprint(std::uint64_t key_hash, const StoredRow& row,
                                   std::uint64_t value_sum);
  std::size_t memory_bytes() const;
  std::size_t key_bytes() const;  // an estimate of the part that cannot be evicted
  // What maxmemory counts: keys and values, in memory or cold, and a fixed amount for each key.
  std::uint64_t logical_bytes() const { return logical_bytes_; }
  std::size_t logical_bytes(const Row& row) const { return logical_bytes(row, large(row)); }
  const Deadlines& deadlines() const { return deadlines_; }
  std::size_t undo_bytes() const;  // that the Undo objects hold
  const ExpiringHashes& expiring_hashes() const { return expiring_hashes_; }
  std::optional<WallMs> next_deadline() const;  // of a key or of a hash field
  const Expiring& expiring() const { return deadlines_.expiring(); }
  std::uint64_t expired() const { return expired_; }  // rows that purge() deleted

  // Of what has changed and is not yet encoded for a checkpoint, roughly.
  std::size_t dirty_bytes() const { return dirty_row_bytes_ + dirty_chunk_bytes_; }
  std::size_t dirty_chunk_bytes() const { return dirty_chunk_bytes_; }  // of them
  std::size_t copied_bytes() const { return copied_bytes_; }            // of them, by a rewrite

 private:
  friend Undo;
  friend class Scrubber;
  friend class CheckpointEncoder;
  friend Rewriter;

  struct LastLookup {
    Rows::Link link = nullptr;
    std::uint64_t epoch = 0;
    std::uint64_t hash = 0;
    Slot slot;
  };

  Spot spot_at(const KeyRef& key, Rows::Link link) const;
  // `key_hash` is the checksum of the row's key, and `collection` is large(row).
  std::uint64_t fingerprint(std::uint64_t key_hash, const Row& row, const Large* collection) const;
  static std::size_t logical_bytes(const Row& row, const Large* collection) {
    return kKeyOverhead + row.key().size() +
           (collection != nullptr ? collection->value_bytes() + FieldTtls(collection).bytes()
                                  : row.value_size());
  }
  static bool may_be_queue(Type type) {
    return type == Type::kList || type == Type::kZset || type == Type::kStream;
  }
  // After Rows::take_slot(): takes the deadlines and large collections of those rows too.
  void take_rows(Table& from);
  // Adds the row to the sums and indexes that before_change() removes it from.
  void include(const KeyRef& ref, const Row& row);
  const Large* large_of_collection(const Row& row) const;
  void note_before(const Spot& spot);
  void note_for_feed(const Spot& spot);
  bool is_feed_collection(std::uint64_t id) const {
    return feed_ != nullptr && feed_->collection == id;
  }
  void note_length(const KeyRef& ref, const Row& row);
  // Brackets of a change to a row that a reader sees before, or after it.
  void before_change(const Spot& spot);
  void after_change(const KeyRef& ref, Row& row, Version version, std::size_t bytes_before);
  void add_to_digest(const KeyRef& ref, std::uint64_t amount) {
    digest_ += amount;
    scrub_digest_ += amount * static_cast<std::uint64_t>(Rows::position(ref) < scrub_position_);
    if (digest_listener_ != nullptr) [[unlikely]] {
      notify_digest_listener(ref, amount);
    }
  }
  [[gnu::noinline]] void notify_digest_listener(const KeyRef& ref, std::uint64_t amount);
  void mark(const KeyRef& ref, Row& row, std::size_t bytes_before);
  void set_dirty(Row& row, std::uint64_t position);
  void set_copied(Row& row);
  void chill(Rows::Link link);
  Rows::Link reshape(Rows::Link link, std::size_t value_size, Room room, std::size_t keep);
  Large* find_large(const Row& row);
  void keep(Large large);
  void leave(const Row& row);
  void release_detached(std::size_t count);
  void count(const Large& large);
  void discount(const Large& large);
  bool evict_chunks(const Row& row, std::size_t& seen, std::size_t count);

  using Larges = boost::unordered_map<std::uint64_t, Large>;  // its lookups need no division
  using ChunkLists = std::unordered_map<std::uint64_t, std::vector<std::uint32_t>>;

  Rows rows_;
  mutable LastLookup last_;
  Deadlines deadlines_;
  ExpiringHashes expiring_hashes_;
  Deletions deletions_;
  ClockOffset clock_offset_;
  std::uint64_t digest_ = 0;
  std::uint64_t logical_bytes_ = 0;
  std::size_t queue_keys_ = 0;
  mutable Taken taken_;
  std::uint64_t scrub_position_ = 0;
  std::uint64_t scrub_digest_ = 0;   // of the rows before that position, recomputed by the scrubber
  std::deque<std::uint64_t> dirty_;  // positions of the rows for the next checkpoint
  bool parity_ = false;              // of those rows
  std::size_t dirty_row_bytes_ = 0;
  std::size_t dirty_chunk_bytes_ = 0;
  std::size_t copied_bytes_ = 0;
  CheckpointEncoder* encoder_ = nullptr;  // of the checkpoint in progress
  DigestListener* digest_listener_ = nullptr;
  std::bitset<4096> long_keys_;    // by hash; a bit stays set until drop()
  std::size_t longest_value_ = 0;  // since drop(), without large collections
  std::uint64_t expired_ = 0;
  std::uint64_t hand_ = 0;  // of the clock: a position among the rows
  unsigned laps_ = 0;       // times that it came round since it last found a row to make cold
  Undo* undo_ = nullptr;    // whoever notes how rows were
  KeyListener* listener_ = nullptr;
  std::shared_ptr<const Feed> feed_;
  bool collects_touched_keys_ = false;
  bool has_exact_feed_positions_ = false;
  TouchedKeys touched_keys_;
  mutable MemoryScope* memory_scope_ = nullptr;
  mutable MemoryObserver* memory_observer_ = nullptr;
  mutable SketchCounts sketch_counts_;

  ChunkRoom room_;
  std::size_t page_bytes_;
  Larges larges_;  // by the ids that rows have
  std::uint64_t last_id_ = 0;
  bool had_sparse_string_ = false;
  std::size_t large_bytes_ = 0;  // memory that they take
  std::size_t cold_chunks_ = 0;
  std::uint64_t chunk_hand_ = 0;  // of the clock, within a collection; 0: it is between rows
  std::uint64_t hand_in_ = 0;     // that collection
  ChunkLists gone_;               // chunks that the disk has
  // Values that lost their key. Listing their chunks for gone_ takes linear time, so it waits:
  // RENAME and Undo attach them again at once.
  Larges detached_;
  LoadedChunks loaded_;
  // To be freed at leisure.
  std::vector<boost::intrusive_ptr<Chunks::Node>> loose_;
  std::vector<Larges> dropped_;
  std::uint64_t lazily_freed_ = 0;
};

}  // namespace kvorum::kv
