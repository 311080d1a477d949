// Receives the checkpoints of a partition, to keep a copy of its records up to date.
#pragma once

#include <memory>

#include "kv/machine/machine.h"
#include "node/base/scan_check.h"
#include "store/store.h"

namespace kvorum::node {

class CheckpointMirror {
 public:
  virtual ~CheckpointMirror() = default;

  // The machine is at the checkpoint's index. `records` may be read once they are written. If the
  // previous checkpoint was never written, this one includes it.
  virtual void on_checkpoint_begun(kv::Machine& machine, const CheckpointDigests& digests,
                                   std::shared_ptr<const store::Checkpoint> records) = 0;
  // Also for one that a snapshot has abandoned, which may lack its records.
  virtual void on_checkpoint_written() = 0;
  // While it is, no checkpoint begins. The mirror must wake the partition afterwards.
  virtual bool is_behind() const = 0;
};

}  // namespace kvorum::node
