// The rows of one leaderless partition on one replica, with fingerprints by ranges of key hashes,
// so that two replicas find what differs without telling what does not (Merkle-like, but sums, so
// that one change costs one addition a level; in the spirit of Meyer, Range-based set
// reconciliation, SRDS 2023).
//
// Level 0 is the whole partition; each range of a level has kFanOut ranges in the next, down to
// level kDepth. A range is named by its level and its number; numbers are the upper bits of hashes.
//
// A row that the disk has as it is may become cold: its values leave memory. The key, the versions
// and the fingerprint stay, so sums, prints and what tells no value need no disk.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/keys/key_index.h"
#include "dynamo/records/version.h"
#include "model/expiring.h"

namespace kvorum::dynamo {

class LargeRecord;
class MergeRecord;

struct Range {
  std::uint8_t level = 0;
  std::uint32_t number = 0;
  friend auto operator<=>(const Range&, const Range&) = default;
};

struct KeyPrint {
  std::uint64_t hash = 0;         // of the key
  std::uint64_t fingerprint = 0;  // of the key with its row
  friend auto operator<=>(const KeyPrint&, const KeyPrint&) = default;
};

class Table {
 public:
  static constexpr int kBits = 4;  // of a hash, for each level
  static constexpr int kFanOut = 1 << kBits;
  static constexpr int kDepth = 3;  // 4096 ranges at the last level

  static constexpr std::uint32_t kLastLevelRanges = 1U << (kBits * kDepth);

  static bool has(Range range);  // whether there is such a range; ask of what came from elsewhere
  static std::uint64_t hash_of(ByteView key);
  static Range range_of(std::uint64_t hash, int level);

  Table();
  Table(Table&&) noexcept;
  Table& operator=(Table&&) noexcept;
  ~Table();
  // Adds memory_bytes() and all its later changes to `total`.
  void count_memory_in(std::size_t& total);
  // find() unpacks long rows into `row` from now on, so that not every table keeps one. Such a
  // result is valid until the next find() of any table that shares it.
  void share_long_rows(Row& row) { long_found_ = &row; }

  // Null: nothing is known of that key. Rows are kept packed: good until the next find() or change.
  // Of a cold row, and of a large mergeable record: without its values.
  const Row* find(ByteView key) const;
  // Also returns the key's hash and print(key), without a second lookup.
  const Row* find(ByteView key, KeyPrint& print) const;
  // Like find(), but a long row is returned as if it were cold, so its values are not copied.
  const Row* find_versions(ByteView key) const;
  // Asks memory for the rows of these keys, by their hashes, at once, to wait for it once and not
  // for each: a large table is not in any cache. What comes next finds or replaces them.
  static constexpr std::size_t kFetch = 16;  // at a time, as many as a cache takes
  void fetch(std::span<const std::uint64_t> hashes) const;
  // A row is three steps away, so all of them take each step together.
  enum class Step : std::uint8_t { kLeaf, kSlots, kRow };
  static constexpr std::array kSteps = {Step::kLeaf, Step::kSlots, Step::kRow};
  void fetch(Step step, std::uint64_t hash) const;
  // Replaces the row (an empty one, without context and siblings, erases it) and keeps fingerprints
  // and counts. It is changed then, until take_changed().
  void replace(ByteView key, const Row& row);
  // Of a row that came from the disk: it is not changed. `on_disk`: it stands there as a row of its
  // own, and may become cold; `cold`: it does at once, if that is worth it.
  void load(ByteView key, const Row& row, bool on_disk, bool cold);
  // The row as it is kept, which is encoded; empty: nothing is known. Not of a cold row or a large
  // record. Good until the next change.
  ByteView packed(ByteView key) const;
  // Its fingerprint; 0: nothing is known.
  std::uint64_t print(ByteView key) const;

  struct Item {              // a row as it is kept
    std::uint64_t hash = 0;  // of the key
    ByteView key;
    ByteView packed;  // use row()
    std::uint64_t print = 0;
    std::size_t bytes = 0;  // that the row has, encoded, wherever it is
    bool on_disk = false;
    bool cold = false;
    const LargeRecord* large = nullptr;

    // The encoded row; empty if it is cold. A large record is encoded into `scratch`.
    ByteView row(Bytes& scratch) const;
  };
  // Without a key: nothing is known of it.
  Item item(ByteView key) const;
  // The rows of keys of that hash.
  void each_of(std::uint64_t hash, const std::function<void(const Item& item)>& visit) const;

  // Mergeable records (table_records.cc). A large one is kept decoded beside its row, which then
  // has only the summary. Replacing the row or evicting it drops the decoded form.
  //
  // Returns the large record, or `scratch` after decoding into it. An absent key gives an empty
  // record. The row must not be cold.
  const MergeRecord& record(ByteView key, MergeRecord& scratch) const;
  // Null if it is not kept so. Only the first counts as a use, which delays eviction.
  LargeRecord* large(ByteView key);
  LargeRecord* large_of(ByteView key) const;
  bool has_large() const { return !large_.empty(); }
  Context context_of(const Item& item) const;
  // Keeps the record decoded. It must equal the row, or the row must be updated next.
  LargeRecord& make_large(ByteView key, MergeRecord&& record);
  // After a change of the large record. `changed` is as for replace(), and false while loading.
  void update_large(ByteView key, LargeRecord& large, bool changed);
  void count_large(LargeRecord& large);  // after a change of only its memory use

  // The limits of one step of a pass over the table. The step ends when it reaches any of them.
  struct Slice {
    std::size_t rows = 0;          // examined
    std::size_t bytes = SIZE_MAX;  // of the records that are passed to the caller
    std::size_t leaves = SIZE_MAX;
  };
  // A step begins at the hash `next` and advances it. It returns true at the end of the table, and
  // `next` is then 0. Callbacks must not change the table.
  //
  // Passes the records that have changed since this last passed them, for a checkpoint.
  bool take_unput(std::uint64_t& next, Slice slice,
                  const std::function<void(const Item& item)>& take);
  // Passes at least the tombstones and the records whose values all have deadlines, or `all`.
  // Only `all` includes long values.
  bool each_droppable(std::uint64_t& next, Slice slice, bool all,
                      const std::function<void(ByteView key, const Row& row)>& visit);
  // Frees about `count` records of a table that has no further use. True: none is left.
  bool release(std::size_t count);

  std::size_t cold() const { return cold_; }  // rows
  bool is_cold(ByteView key) const;
  // The disk has the rows of that hash and fingerprint, each as a row of its own.
  void on_disk(const KeyPrint& row);
  // Second chance (CLOCK): makes those of about the next `count` rows cold that the disk has and
  // that nobody looked up since the last time round. False: no row is left that could become cold,
  // until the next on_disk() or restore().
  bool evict(std::size_t count);
  bool may_evict() const { return laps_ < kLaps; }
  // Gives a cold row its values back; empty: the disk has no such row. False: the row that is cold
  // here has this fingerprint, and the disk has another one.
  bool restore(ByteView key, std::uint64_t print, const std::optional<Bytes>& stored);

  // Rows that were changed since they were last taken, in the order of their first change; those
  // that are gone, which are empty, come first. A large record may come as a patch.
  std::size_t changed() const { return changed_.size() + erased_.size(); }
  void take_changed(const std::function<void(ByteView key, ByteView packed)>& take);

  std::size_t rows() const { return rows_; }              // tombstones included
  std::size_t tombstones() const { return tombstones_; }  // rows all of whose siblings are deleted
  const Expiring& expiring() const { return expiring_; }  // rows all of whose values have deadlines
  std::size_t memory_bytes() const { return memory_bytes_; }  // an estimate
  std::size_t row_bytes() const { return row_bytes_; }        // of it, the rows with their keys
  std::size_t key_bytes() const { return key_bytes_; }  // an estimate of what cannot be evicted
  std::uint64_t digest() const { return digest_; }      // the sum of the whole table, in O(1)

  std::uint64_t sum(Range range) const;             // of the fingerprints of its rows, modulo 2^64
  std::vector<KeyPrint> prints(Range range) const;  // ascending by hash
  // Rows of a range, ascending by hash. Stops when `visit` is false, which must not change the
  // table. Cold ones come without their values.
  void each(Range range,
            const std::function<bool(const std::string& key, const Row& row)>& visit) const;
  // The same without any values, for the keys that `wants` accepts. It is asked about every key.
  void each_versions(Range range, const std::function<bool(ByteView key)>& wants,
                     const std::function<void(ByteView key, const Row& row)>& visit) const;
  // The first range of the last level from this one on that has rows, or kLastLevelRanges.
  std::uint32_t next_occupied(std::uint32_t number) const;
  // Visits about `count` keys from that range on, tombstones included, and advances its number.
  // Returns true at the end.
  bool each_key(std::uint64_t& number, std::size_t count, const KeyIndex::Visit& visit) const;

  // A cache of those keys, so reads may create and change it.
  KeyIndex& index() const;
  bool has_index() const { return index_ != nullptr; }
  // Updates memory_bytes() after a change of the index, and frees an empty one.
  void count_index();

 private:
  // The first lap of the clock may start anywhere, and the third evicts what the second unmarked.
  static constexpr unsigned kLaps = 3;
  static constexpr std::uint32_t kWordBits = 64;
  // The memory of a longer row is not kept for the next.
  static constexpr std::size_t kFoundBytes = std::size_t{64} << 10;

  // A row is one block: Head, key, encoded row. Of a cold one: the bytes that its row had, then the
  // row with empty values.
  struct Head {
    std::uint64_t fingerprint = 0;
    std::uint32_t key_bytes : 27 = 0;
    std::uint32_t changed : 1 = 0;
    std::uint32_t put : 1 = 0;  // take_unput() took it as it is, or the disk has it
    std::uint32_t on_disk : 1 = 0;
    std::uint32_t cold : 1 = 0;
    std::uint32_t used : 1 = 0;  // looked up since it was last considered for eviction
    std::uint32_t row_bytes : 31 = 0;
    std::uint32_t tombstone : 1 = 0;
  };
  struct Slot {
    std::uint64_t hash = 0;
    std::unique_ptr<char[]> block;

    Head head() const;
    void set(const Head& head);
    ByteView key() const;
    ByteView row() const;
    Item item() const;
    std::size_t memory_bytes() const;
  };
  // Ascending by hash, then by key: a sorted array, so that no order depends on what came before.
  using Slots = std::vector<Slot>;
  struct Leaf {
    Slots slots;
    std::uint64_t sum = 0;  // of its rows' fingerprints
  };
  struct Place {  // of a key, or where it would be
    std::uint64_t hash = 0;
    std::size_t at = 0;
    bool known = false;
  };

  void put(ByteView key, const Row& row, bool changed, bool on_disk);
  Item item_of(const Slot& slot) const;
  void update_occupied(std::size_t leaf);
  void drop_large(ByteView key);
  template <class Visit>
  bool walk(std::uint64_t& next, Slice& slice, const Visit& visit);
  void chill(Slot& slot);
  void repack(Slot& slot, Head head, const Row& row, std::size_t large_bytes = 0);
  void use(const Slot& slot) const;
  static void prefetch_rest(const void* block);
  static void unpack(const Slot& slot, Row& row);
  static void unpack_versions(const Slot& slot, Row& row);
  static std::size_t leaf_of(std::uint64_t hash) { return range_of(hash, kDepth).number; }
  // The first of that hash, or where it would be.
  static std::size_t lower_bound(const Slots& slots, std::uint64_t hash);
  Place look_up(ByteView key) const;
  void pack(Slot& slot, Head head, ByteView key, ByteView tail = {});
  std::span<const Leaf> leaves(Range range) const;
  void count(const Slot& slot, bool added);
  void add_memory(std::size_t bytes);  // modulo 2^64

  std::vector<Leaf> leaves_;
  std::array<std::uint64_t, kLastLevelRanges / kWordBits> occupied_{};  // a bit for each leaf
  std::map<Bytes, std::unique_ptr<LargeRecord>, std::less<>> large_;
  mutable Place last_;  // what was looked up last: a change mostly follows
  mutable Row found_;   // what find() unpacked last
  Row* long_found_ = nullptr;
  Bytes packed_;                        // scratch: the row that put() is about
  std::vector<std::uint64_t> changed_;  // hashes; who has the mark still
  std::vector<std::string> erased_;
  mutable std::unique_ptr<KeyIndex> index_;
  std::size_t index_bytes_ = 0;  // as counted in memory_bytes_
  std::uint64_t digest_ = 0;
  std::size_t rows_ = 0;
  std::size_t tombstones_ = 0;
  Expiring expiring_;
  std::size_t memory_bytes_ = 0;
  std::size_t* memory_total_ = nullptr;
  std::size_t row_bytes_ = 0;
  std::size_t key_bytes_ = 0;
  std::size_t cold_ = 0;
  std::uint64_t hand_ = 0;  // of the clock: a hash
  unsigned laps_ = 0;       // times that it came round since it last found a row to make cold
};

}  // namespace kvorum::dynamo
