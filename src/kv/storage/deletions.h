// The recent deletions of a partition. An absent key has no version to compare, so EXEC asks here
// whether a watched key was created and deleted again.
//
// This is replicated state. Tracking starts at a log entry, so it does not matter when each replica
// was upgraded, and a partition whose keys are never watched pays nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum::kv {

class Rows;

class Deletions {
 public:
  // Decides the result of EXEC, so changing it needs a new cluster version.
  static constexpr std::size_t kMaxKeys = 16384;
  static constexpr std::size_t kMaxFlushedKeys = 4096;  // the same
  // The key of the record that holds the map in checkpoints and snapshots.
  static constexpr ByteView kStoreKey = "d";

  // Names the log entry that the following changes belong to.
  void begin_entry(Index index) { entry_ = index; }

  bool is_tracking() const { return floor_ != Index(); }
  void start_tracking();
  void record(std::uint64_t key_hash);
  // Afterwards every key may have been deleted.
  void record_flush();
  // Records each of the rows instead, unless there are more than kMaxFlushedKeys.
  void record_flush(const Rows& rows);

  // False only if it is certain that no entry after `index` deleted the key.
  bool may_be_deleted_after(std::uint64_t key_hash, Index index) const;

  // Covers the map and the floor, in O(1). It is 0 until tracking starts.
  std::uint64_t digest() const;
  // Recomputes the digest from the map.
  bool matches_digest() const;

  // The record to store, if it changed since the last call.
  std::optional<Bytes> take_dirty();
  void all_dirty() { dirty_ = true; }
  // False: the record is malformed.
  bool load(ByteView stored);

  // Changes made while a savepoint exists can be rolled back. Savepoints nest.
  class Savepoint {
   public:
    explicit Savepoint(Deletions& deletions);
    ~Savepoint();
    Savepoint(const Savepoint&) = delete;
    Savepoint& operator=(const Savepoint&) = delete;

    void roll_back();

   private:
    Deletions& deletions_;
    std::size_t undo_size_;
    Index floor_;
  };

 private:
  using Deletion = std::pair<Index, std::uint64_t>;  // log index, key hash

  // Index 0 stands for a key that is not in the map. exchange() bypasses the undo log.
  void set(std::uint64_t key_hash, Index index);
  Index exchange(std::uint64_t key_hash, Index index);

  Index entry_;
  Index floor_;  // deletions up to this entry may be missing from the map
  std::unordered_map<std::uint64_t, Index> by_hash_;
  // The hash breaks ties, because replicas expire the keys of one entry in different orders.
  std::set<Deletion> by_age_;
  std::uint64_t sum_ = 0;
  bool dirty_ = false;
  std::size_t savepoints_ = 0;
  std::vector<Deletion> undo_log_;  // previous values, while there are savepoints
};

}  // namespace kvorum::kv
