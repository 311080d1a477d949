// Divides the stored records of a partition among the partitions that replace it.
//
// A key and its chunks go to the child that has the key's slot. Every child gets all other records:
// clients, scripts and the deletion map. A partition with a change feed is refused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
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
};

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
  Result<void> add_key(ByteView key, ByteView value);
  Result<void> copy_chunks(const OnProgress& on_progress);
  Result<void> put(PartitionId partition, ByteView key, ByteView value);
  Result<void> flush();

  Division division_;
  Generation generation_;
  std::vector<store::Store*> stores_;
  Holds holds_;
  std::unordered_map<std::uint64_t, PartitionId> child_of_collection_;
  std::uint64_t chunk_bytes_ = 0;
  StoredDigest shared_records_;
  std::map<PartitionId, std::uint64_t> key_digests_;
  std::map<PartitionId, store::RowChanges> buffers_;
  std::size_t buffered_bytes_ = 0;
};

}  // namespace kvorum::kv
