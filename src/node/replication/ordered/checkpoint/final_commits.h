// Stores the commit indexes of the data partitions before a clean stop. While a node runs, they
// reach the disk with a delay (raft::Options::commit_store_delay).
#pragma once

#include <utility>
#include <vector>

#include "base/ids.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class FinalCommits {
 public:
  explicit FinalCommits(const Partitions& partitions) : partitions_(partitions) {}

  void begin_shutdown() { is_due_ = true; }
  bool is_due() const { return is_due_; }
  // Once the node has no other work. It stores only the current indexes, because the other nodes
  // may go on committing.
  void store();
  // Whether nothing is due or on its way to the disk.
  bool is_done() const;

 private:
  const Partitions& partitions_;
  bool is_due_ = false;
  std::vector<std::pair<PartitionId, Index>> awaited_;
};

}  // namespace kvorum::node
