// Verifies the stored children of one replica against a checkpoint of their parent, on the reading
// thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "kv/machine/stored_digest.h"
#include "model/keyspaces/partitions.h"
#include "node/base/disk.h"
#include "node/base/scan_check.h"
#include "store/store.h"

namespace kvorum::node {

class ChildScan final : public StoreReader {
 public:
  ChildScan(PartitionRange children, const CheckpointDigests& parent)
      : children_(children), parent_(parent) {}

  // During the first step, the children must be at that checkpoint. Later writes do not show.
  Result<void> read(const store::Store& store, std::size_t max_bytes) override;
  bool is_done() const { return key_digests_.size() == children_.size(); }

  // These two need is_done().
  bool matches_parent() const;
  const std::vector<std::uint64_t>& key_digests() const { return key_digests_; }

 private:
  void finish_child();

  PartitionRange children_;
  CheckpointDigests parent_;
  std::vector<std::unique_ptr<store::RowCursor>> cursors_;
  kv::StoredDigest records_;  // of the current child
  std::vector<std::uint64_t> key_digests_;
  bool is_intact_ = true;
};

}  // namespace kvorum::node
