// Divides the stored records of a partition among the partitions that replace it.
//
// A key and its chunks go to the child that has the key's slot. Every child gets all other records:
// clients, scripts and the deletion map. A partition with a change feed is refused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "kv/machine/stored_digest.h"
#include "model/keyspaces/partitions.h"
#include "store/store.h"

namespace kvorum::kv {

struct Division {
  PartitionId parent;
  PartitionRange children;
  PartitionRange keyspace;  // all of its new partitions

  // The position in `children`. Empty if the slot belongs to another parent.
  std::optional<std::uint32_t> child_with(Slot slot) const;
};

// Collects the changes of the children's records that correspond to changes of the parent's.
class ChildChanges {
 public:
  ChildChanges(const Division& division, Generation generation)
      : division_(division), generation_(generation) {}

  // Without a value, the record is erased. A chunk must follow the key that names it.
  Result<void> add(ByteView key, std::optional<ByteView> value);
  // Whether a large collection has moved to another child, which then lacks its chunks.
  bool has_moved_collection() const { return has_moved_collection_; }

  std::size_t bytes() const { return bytes_; }
  std::vector<store::ChangeRows> take();

 private:
  Result<void> add_key(ByteView key, std::optional<ByteView> value);
  Result<void> add_chunk(ByteView key, std::optional<ByteView> value);
  void append(PartitionId child, ByteView key, std::optional<ByteView> value);

  Division division_;
  Generation generation_;
  std::unordered_map<std::uint64_t, PartitionId> child_of_collection_;
  bool has_moved_collection_ = false;
  std::map<PartitionId, store::RowChanges> changes_;
  std::size_t bytes_ = 0;
};

// Writes the children of a whole checkpoint.
class Divider {
 public:
  // Receives the bytes of chunks that are copied so far, and their total. An error cancels.
  using OnProgress = std::function<Result<void>(std::uint64_t copied, std::uint64_t total)>;

  // Whether the store with that position gets the child.
  using Holds = std::function<bool(std::size_t store, PartitionId child)>;

  // Without `holds`, all stores get all children. Chunks precede the keys that name them, so the
  // first store also holds them under the parent's id until finish().
  Divider(const Division& division, Generation generation, std::vector<store::Store*> stores,
          Holds holds = {});

  // Takes a record that Machine::load_row() accepts.
  Result<void> add(ByteView key, ByteView value);
  // The caller writes the children's partition records.
  Result<void> finish(const OnProgress& on_progress);

  PartitionRange children() const { return division_.children; }
  // Its Machine::state_digest(), after the last record.
  std::uint64_t digest_of(PartitionId child, WallMs log_time) const;

 private:
  Result<void> copy_chunks(const OnProgress& on_progress);
  Result<void> flush_if_full();
  Result<void> flush();

  Division division_;
  Generation generation_;
  std::vector<store::Store*> stores_;
  Holds holds_;
  std::uint64_t chunk_bytes_ = 0;
  StoredDigest shared_records_;
  std::map<PartitionId, std::uint64_t> key_digests_;
  ChildChanges changes_{division_, generation_};
  store::RowChanges chunks_;  // for the parent's id
};

}  // namespace kvorum::kv
