// Takes a consistent cut of all ordered partitions (node/ordered/marker_gate.h), and keeps a cursor
// on this node's checkpoint of each.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "node/cluster/metadata.h"
#include "node/cluster/queries.h"
#include "node/ordered/marker_gate.h"
#include "node/ordered/partitions.h"
#include "node/output.h"
#include "node/resources/disk_budget.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"

namespace kvorum::node {

class BackupCut {
 public:
  struct Deps {
    Runtime& runtime;
    const DiskBudget& disk;
    const MemoryBudget& memory;
    const Metadata& metadata;
    Queries& queries;
    Partitions& partitions;
    MarkerGate& gate;
  };
  struct Captured {
    kv::Machine::Record record;
    std::uint64_t state_digest = 0;
    std::uint64_t keys = 0;
    std::shared_ptr<store::RowCursor> cursor = nullptr;
  };

  explicit BackupCut(const Deps& deps);

  // Makes attempts until there is an outcome.
  void drain(Output& out);
  void on_cursor(CursorDone done);

  const std::optional<Result<void>>& outcome() const { return outcome_; }
  // After a success.
  std::uint64_t id() const { return marker_.id; }
  const KeyspaceTable& keyspaces() const { return keyspaces_; }
  std::map<PartitionId, Captured>& captured() { return captured_; }

 private:
  void advance(Output& out);
  Instant next_deadline() const;
  Duration timeout() const;
  bool should_wait_for_checkpoints() const;
  void begin_attempt();
  void check_markers();
  void capture();
  void open_cursors(Output& out);
  std::string explain_delay(const char* symptom) const;
  void fail_attempt(const std::string& reason);

  Deps deps_;
  Timer timer_{deps_.runtime.timers()};
  Instant deadline_;
  Instant retry_at_;
  std::optional<Result<void>> outcome_;

  // Of the current attempt; the marker's id is 0 between attempts.
  BackupMarker marker_;
  Instant started_;
  bool committed_ = false;
  KeyspaceTable keyspaces_;
  std::map<PartitionId, bool> pending_;  // true: its checkpoint is requested
  std::set<PartitionId> writing_;        // captured, and their checkpoint is not yet written
  std::map<PartitionId, Captured> captured_;
  std::size_t cursors_ = 0;
};

}  // namespace kvorum::node
