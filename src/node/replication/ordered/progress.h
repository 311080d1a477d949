// The progress of a partition's long work, on this node or on its leader. The timeouts of the
// requests that wait for the partition count from the last progress.
#pragma once

#include <optional>

#include "base/ids.h"
#include "base/time.h"
#include "node/base/cluster/membership.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/evaluator.h"
#include "node/replication/ordered/worker.h"
#include "raft/raft.h"

namespace kvorum::node {

class Progress {
 public:
  Progress(PartitionId id, const Runtime& runtime, const Membership& membership)
      : id_(id), runtime_(runtime), membership_(membership) {}

  // Notes the progress of a long task, and of committing the entries of a long evaluation. A leader
  // reports it to the other nodes.
  void drain(const Worker& worker, const Evaluator& evaluator, const raft::Raft& raft, Output& out);
  // The leader has sent a PeerOp::kProgress, or a long write is crossing a slow link.
  void on_report() { last_ = runtime_.now().mono; }
  // Of a series (node/replication/ordered/series.h). Every node sees that for itself.
  void on_part_committed() { last_ = runtime_.now().mono; }
  // The last progress, unless a request timeout has passed since.
  std::optional<Instant> recent() const;

 private:
  void report(Output& out);

  PartitionId id_;
  const Runtime& runtime_;
  const Membership& membership_;
  Instant last_ = Instant::min();
  Instant next_report_ = Instant::min();
  bool evaluates_long_ = false;  // until its entries are proposed
  Index evaluated_;              // the last of those entries
  Index commit_;                 // at the last drain()
};

}  // namespace kvorum::node
