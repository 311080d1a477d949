// Runs commands on mergeable records. The core does not know commands: it passes their bytes to
// this interface on the replica that coordinates the request, and returns the reply's bytes.
#pragma once

#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {

class Interpreter {
 public:
  struct Call {
    ByteView key;
    ByteView command;       // may come from another node, so it may be malformed
    MergeRecord& record;    // empty if the key is absent; only a Draft may change it
    bool is_large = false;  // the record stays in memory, so a view of it is worth keeping
    WallMs now;
    PartitionId partition = {};
  };

  virtual ~Interpreter() = default;

  // `reply` is empty, and `edits` has one that changes nothing. They become one write, unless there
  // is an error.
  virtual kvorum::Result<void> write(const Call& call, std::vector<Edit>& edits, Bytes& reply) = 0;
  virtual kvorum::Result<void> read(const Call& call, Bytes& reply) = 0;
  // Adds about so many elements to the record's view. Returns whether that needs no more calls.
  virtual bool update_view(const MergeRecord&, std::size_t /*elements*/) { return true; }
};

}  // namespace kvorum::dynamo
