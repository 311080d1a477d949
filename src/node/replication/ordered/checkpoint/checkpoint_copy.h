// Verifies a peer's checkpoint, from a snapshot or a repair, as its chunks stream to the disk. It
// builds no key table.
#pragma once

#include <cstdint>
#include <optional>

#include "base/error.h"
#include "kv/machine/machine.h"
#include "kv/machine/stored_digest.h"
#include "node/base/scan_check.h"
#include "store/store.h"

namespace kvorum::node {

// What loading it from the disk must produce.
struct CopiedCheckpoint {
  kv::Machine::Record record;
  CheckpointDigests digests;  // with the sender's generation
  std::uint64_t bytes = 0;    // of its keys and values
};

class CheckpointCopy {
 public:
  // Takes the chunks in order. After an error, the copy is of no further use.
  Result<void> add(ByteView chunk);
  // After the last chunk. `digest` is the sender's, if it has one.
  Result<CopiedCheckpoint> finish(std::optional<std::uint64_t> digest) const;

  // As of the last chunk.
  const kv::Machine::Record& record() const { return record_; }
  std::uint64_t bytes() const { return bytes_; }

  // Writes the records of a chunk that add() has accepted to an unused generation.
  static void write(ByteView chunk, bool is_first, PartitionId partition, Generation generation,
                    store::Batch& batch);

 private:
  kv::Machine::Record record_;
  kv::StoredDigest digest_;
  Bytes last_key_;
  std::uint64_t bytes_ = 0;
};

}  // namespace kvorum::node
