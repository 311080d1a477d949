// Takes a consistent cut of all ordered partitions (node/replication/ordered/marker_gate.h), and
// keeps a cursor on a checkpoint of each: on this node, or else on the partition's leader.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "node/base/cluster/metadata.h"
#include "node/base/cluster/queries.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/output.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/features/backup/capture.h"
#include "node/features/backup/messages.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/marker_gate.h"
#include "node/replication/ordered/partitions.h"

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
    const Membership& membership;
    const GroupDirectory& groups;
    const VersionGate& version;
  };
  explicit BackupCut(const Deps& deps);

  // Makes attempts until there is an outcome.
  void drain(Output& out);
  void on_cursor(CursorDone done);
  void on_message(const BackupMessage& message, NodeId from);
  void close(Output& out);

  const std::optional<Result<void>>& outcome() const { return outcome_; }
  // After a success.
  std::uint64_t id() const { return marker_.id; }
  const KeyspaceTable& keyspaces() const { return keyspaces_; }
  std::map<PartitionId, CapturedPartition>& captured() { return capture_->captured(); }

 private:
  using Sources = std::map<NodeId, std::vector<PartitionId>>;

  void advance(Output& out);
  Instant next_deadline() const;
  Duration timeout() const;
  bool hurry_checkpoints();
  // Returns the leaders of other nodes' partitions that may have a rewrite, and adds their sizes.
  Sources large_sources(std::uint64_t& bytes) const;
  // Returns whether to wait for them.
  bool hurry_sources(const Sources& sources);
  Duration first_pause() const;
  void begin_attempt();
  void check_markers();
  void capture(Output& out);
  // Returns those that this node captures, or nothing if the attempt has ended.
  std::optional<std::vector<Partition*>> choose_sources();
  void announce_commit() const;
  void tell_sources(BackupMessage::Type type) const;
  std::string explain_delay(const char* symptom) const;
  void fail_attempt(const std::string& reason);

  Deps deps_;
  Timer timer_{deps_.runtime.timers()};
  Instant created_;
  Instant deadline_;
  Instant retry_at_;
  Instant hurry_sources_at_;
  std::set<NodeId> prepared_;  // by their last answers to kPrepare
  std::optional<Result<void>> outcome_;

  // Of the current attempt; the marker's id is 0 between attempts.
  BackupMarker marker_;
  Instant started_;
  bool committed_ = false;
  KeyspaceTable keyspaces_;
  std::vector<PartitionId> ids_;
  std::uint64_t bytes_ = 0;  // of their data
  std::unique_ptr<Capture> capture_;
  Sources sources_;         // of the partitions that are not here
  std::size_t remote_ = 0;  // how many of those are not captured yet
  Instant keep_at_;
};

}  // namespace kvorum::node
