// Starts, repeats and ends the copies of this node's replicas as splits begin and end, and deletes
// the records of children that are no longer needed.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "kv/machine/divide.h"
#include "node/base/cluster/metadata.h"
#include "node/base/disk.h"
#include "node/base/output.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/control/split/copy_report.h"
#include "node/control/split/replica_copy.h"
#include "node/replication/ordered/partitions.h"
#include "store/store.h"

namespace kvorum::node {

class SplitCopies {
 public:
  struct Deps {
    Runtime& runtime;
    const Metadata& metadata;
    Partitions& partitions;
    const DiskBudget& disk;
  };

  explicit SplitCopies(const Deps& deps) : deps_(deps) {}

  // Finds the children that the last process has left unfinished.
  Result<void> open(const store::Store& store);
  void on_metadata();
  // Every 100 ms, because replicas are opened and deleted after the table has changed.
  void tick() { on_metadata(); }
  // After the partitions, and before the batch is submitted.
  void drain(store::Batch& batch, Output& out) {
    if (has_work_) [[unlikely]] {
      work(batch, out);
    }
  }
  void on_read(ReaderDone done);
  // For a partition that is not open.
  void on_written(const IngestDone& done);

  // One for each replica on this node that a running split divides.
  std::vector<CopyReport> reports() const;

 private:
  struct Parent {
    kv::Division division;
    std::unique_ptr<ReplicaCopy> copy = nullptr;
    Bytes failure = {};
  };

  void work(store::Batch& batch, Output& out);
  void advance(Parent& parent, bool may_begin, Output& out);
  void discard_copy(Parent& parent);
  void persist(store::Batch& batch);

  Deps deps_;
  std::map<PartitionId, Parent> parents_;  // by their first children, which no other attempt has
  std::vector<PartitionId> dropped_;       // children that are still on disk
  std::vector<std::shared_ptr<StoreReader>> released_;
  bool has_new_children_ = false;  // `parents_` has other ones than the stored list
  bool has_work_ = false;
};

}  // namespace kvorum::node
