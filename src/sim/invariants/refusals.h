// Checks that sessions in leaderless keyspaces are not refused without a reason.
//
// -LOST needs a write that may be lost: its coordinator lost its disk, or restarted without the
// write. The second case is no reason if another replica had received that write and all earlier
// ones, and no further node restarted. The loss of a whole partition needs a lost disk, a fence or
// a removal. -STALE needs a node that was unreachable or did not answer.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "dynamo/core.h"
#include "sim/engine/options.h"
#include "sim/engine/server.h"
#include "sim/loads/leaderless/free_load.h"

namespace kvorum::sim {

class Refusals {
 public:
  using Fail = std::function<void(const char* invariant, const std::string& why)>;
  using Servers = std::map<NodeId, std::unique_ptr<Server>>;

  Refusals(const Servers& servers, const Options& options, Fail fail)
      : servers_(servers), options_(options), fail_(std::move(fail)) {}

  void on_start(NodeId node, bool same_disk);
  void on_destroyed(NodeId node) { unprovable_.insert(node); }
  // After on_start(): the disk lacks this write, which the node had coordinated.
  void on_missing_write(const std::string& keyspace, PartitionId partition, const Dot& dot);
  void on_iteration(const Server& server, const dynamo::Stats& stats, Instant now);
  void check(const FreeRefusal& refusal, Instant now) const;

 private:
  struct Process {
    bool has_frontiers = false;
    bool reaches_all = false;
    std::uint64_t disconnects = 0;
    std::uint64_t starts_seen = 0;  // starts_ at its last iteration
  };

  bool may_have_lost(const std::string& keyspace, NodeId node) const;
  void check_lost(const FreeRefusal& refusal) const;
  void check_stale(const FreeRefusal& refusal, Instant now) const;

  const Servers& servers_;
  const Options& options_;
  Fail fail_;
  std::map<NodeId, Process> processes_;
  std::uint64_t starts_ = 0;
  Instant disconnected_at_;
  std::set<NodeId> unprovable_;  // lost a disk, or ran before it had frontiers
  // For each keyspace and node with missing writes: they are safe while starts_ is at most this.
  std::map<std::pair<std::string, NodeId>, std::uint64_t> safe_until_;
};

}  // namespace kvorum::sim
