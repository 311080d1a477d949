// The state machine of a partition, and how it is loaded from the disk.
#pragma once

#include <memory>
#include <optional>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "kv/machine/machine.h"
#include "raft/message.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

struct AppliedState {
  PartitionId id;
  std::unique_ptr<kv::Machine> machine = {};  // replaced by a snapshot or a repair
  raft::Config config = {};                   // at the applied index
  // Of a new partition, until it is written. The group's members must be on disk before anything
  // that they agree on.
  std::optional<Bytes> first_record = {};
};

void add_empty_log(PartitionId id, Index applied, Term term, store::Batch& batch);
// Stores the record of a partition that begins with that state, and an empty log.
void begin_partition_at(PartitionId id, const kv::Machine::Record& record, store::Batch& batch);
// Loads the last checkpoint. Values beyond `room` bytes of memory stay on disk.
Result<void> load_checkpoint(const store::Store& store, const kv::Options& options,
                             std::size_t room, AppliedState& state, raft::Restored& restored);
// Loads the log entries after the checkpoint.
Result<void> load_log(const store::Store& store, PartitionId id, raft::Restored& restored);

}  // namespace kvorum::node
