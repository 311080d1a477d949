// Starts, repeats and ends the copies of this node's replicas as splits begin and end, and deletes
// the records of children that are no longer needed.
#pragma once

#include <map>
#include <memory>
#include <utility>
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

// The children of one parent on this node, whose keyspace has switched to them.
struct SwitchedReplica {
  kv::Division division;
  std::vector<kv::Machine::Record> records;
  std::vector<std::uint64_t> key_digests;  // empty if the parent's memory may differ from them
};

class SplitCopies {
 public:
  struct Deps {
    Runtime& runtime;
    const Metadata& metadata;
    Partitions& partitions;
    const DiskBudget& disk;
  };

  explicit SplitCopies(const Deps& deps) : deps_(deps) {}

  // Finds the children that the last process has left.
  Result<void> open(const store::Store& store);
  void on_metadata();
  // After on_metadata(), in the same iteration. The caller must open these children.
  std::vector<SwitchedReplica> take_switched() { return std::exchange(switched_, {}); }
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
    // Once the children are stored. A report may have told of them, so only the table ends them.
    std::vector<kv::Machine::Record> records = {};
  };

  void work(store::Batch& batch, Output& out);
  void advance(Parent& parent, bool may_begin, Output& out);
  void stop_copy(Parent& parent);
  void discard_copy(Parent& parent);
  // The table no longer has its split.
  void end(Parent& parent);
  void persist(store::Batch& batch);

  Deps deps_;
  std::map<PartitionId, Parent> parents_;  // by their first children, which no other attempt has
  std::vector<PartitionId> dropped_;       // children that are still on disk
  std::vector<SwitchedReplica> switched_;
  std::vector<std::shared_ptr<StoreReader>> released_;
  bool has_new_children_ = false;  // `parents_` has other ones than the stored list
  bool has_work_ = false;
};

}  // namespace kvorum::node
