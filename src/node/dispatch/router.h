// Turns a data command into a request: chooses its type, partition and consistency level.
#pragma once

#include <memory>
#include <span>

#include "model/command.h"
#include "model/keyspace.h"
#include "node/blocking/request.h"
#include "node/cluster/keyspaces.h"
#include "node/commands/prefixes.h"
#include "node/dispatch/forward_router.h"
#include "node/dispatch/key_limit.h"
#include "node/dispatch/levels.h"
#include "node/leaderless/fencing.h"
#include "node/leaderless/operation.h"
#include "node/ordered/quarantine.h"
#include "node/ordered/read.h"
#include "node/ordered/script_change.h"
#include "node/ordered/script_kill.h"
#include "node/ordered/write.h"
#include "node/query/scatter_read.h"
#include "node/resources/disk_budget.h"
#include "node/session/request.h"
#include "node/session/session.h"

namespace kvorum::node {

class Router {
 public:
  struct Deps {
    DiskBudget& disk;
    KeyLimit key_limit;
    const Keyspaces& keyspaces;
    const Quarantine& quarantine;
    const OrderedRead::Deps& ordered_reads;
    const OrderedWrite::Deps& ordered_writes;
    const ScriptKill::Deps& script_kills;
    const BlockingRequest::Deps& blocking;
    const ScriptChange::Deps& script_changes;
    const Fencing& fencing;
    const LeaderlessOperation::Deps& operations;
    const ScatterRead::Deps& scatter_reads;
    Levels& levels;
    ForwardRouter forwarding;
  };

  explicit Router(const Deps& deps) : deps_(deps) {}

  // `only` limits a command without keys to these ordered partitions.
  Result<RequestPtr> route(const Session& session, const Command& command, Wrappers&& around,
                           std::span<const PartitionId> only = {}) const;
  // A shortcut for a command without prefixes whose first argument decides its partition and
  // level. Returns null in leaderless keyspaces, and if route() would refuse the command.
  RequestPtr route_plain(const Session& session, const Command& command) const;
  // Chooses the level and partition of a call without prefixes. False if they depend on its keys.
  bool choose_for_any_keys(const Session& session, const Command& command, Terms& terms) const;
  // With terms from choose_for_any_keys(). Returns null if route() would refuse the command.
  RequestPtr route_with(const Terms& terms, const Session& session, const Command& command) const;
  // For a command that names no keys itself: a write or a linearizable read in the slot's
  // partition, or without a slot in the first. The keyspace must not be leaderless.
  Result<RequestPtr> route_to(std::optional<Slot> slot, const Session& session,
                              const Command& command, bool with_receipt) const;
  // For a command of an ordered keyspace whose level is decided.
  Result<RequestPtr> route_at_level(const Session& session, const Keyspace& keyspace,
                                    const Command& command, Terms& terms,
                                    std::span<const PartitionId> only = {}) const;
  // For a command whose partition and level are decided.
  Result<RequestPtr> route_in(const Session& session, const Keyspace& keyspace,
                              const Command& command, const Terms& terms) const;
  // The same in this node's replica.
  Result<RequestPtr> route_here(const Keyspace& keyspace, const Command& command,
                                Terms terms) const;

  void attach_script(const Session& session, Command& command, const Request& routed) const {
    if (command.op == Op::kCall && routed.partition) {
      deps_.script_changes.directory.attach_text(session, command, *routed.partition);
    }
  }

 private:
  BlockPool& pool() const { return deps_.ordered_writes.sessions.pool(); }
  // Refuses a write for which this node lacks disk space or memory.
  Result<void> check_room(const Keyspace& keyspace, const Command& command) const;
  RequestPtr make_plain(const Session& session, const Keyspace& keyspace, const Command& command,
                        const Terms& terms) const;
  Result<RequestPtr> route_ordered(const Keyspace& keyspace, const Command& command, Terms& terms,
                                   std::span<const PartitionId> only) const;
  Result<RequestPtr> route_leaderless(const Keyspace& keyspace, const Command& command,
                                      Terms& terms, Wrappers&& around,
                                      std::unique_ptr<KeyLevels> mixed) const;

  Deps deps_;
};

// Whether the operation concerns all partitions of its keyspace.
bool covers_everything(Op op);
// Of the command's keys, all in one; of one without keys the first of `only`, or of all.
Result<PartitionId> partition_for(const Keyspace& keyspace, const Command& command,
                                  std::span<const PartitionId> only);

}  // namespace kvorum::node
