// Compares what a scan of a checkpoint returns with the digests that the state machine had there.
// The store's status is not enough: RocksDB 7.8 can skip records without reporting an error.
#pragma once

#include <cstdint>

#include "base/error.h"
#include "base/ids.h"
#include "kv/machine/stored_digest.h"
#include "store/store.h"

namespace kvorum::node {

struct CheckpointDigests {
  Generation generation;
  Index applied;
  WallMs log_time;
  std::uint64_t state = 0;  // kv::Machine::state_digest()
  std::uint64_t keys = 0;   // kv::Machine::digest()
};

// Accompanies one cursor from its first record to its last, on one thread at a time.
class ScanCheck {
 public:
  ScanCheck(PartitionId partition, const CheckpointDigests& expected)
      : partition_(partition), expected_(expected) {}

  // For a scan of all records. verify_records() follows the last one.
  void add_record(ByteView key, ByteView value) {
    is_well_formed_ = is_well_formed_ && records_.add(key, value);
  }
  Result<void> verify_records() const;

  // For an export, which reads only keys: kv::export_keys() adds their fingerprints here.
  std::uint64_t& exported_digest() { return exported_digest_; }
  Result<void> verify_export() const;

 private:
  Result<void> verdict(bool matches) const;

  PartitionId partition_;
  CheckpointDigests expected_;
  kv::StoredDigest records_;
  bool is_well_formed_ = true;
  std::uint64_t exported_digest_ = 0;
};

// For a start that finds no stored digest, and would go on to store that of whatever it has read.
// A second scan must return the same records. The store finds lasting damage when it opens.
class RepeatedScan {
 public:
  // For each record of the first scan.
  void add_record(ByteView key, ByteView value);
  Result<void> verify(const store::Store& store, PartitionId partition,
                      Generation generation) const;

 private:
  std::uint64_t sum_ = 0;
};

// The error for stored records that are fewer or other than those written.
Error digest_mismatch(PartitionId partition);

}  // namespace kvorum::node
