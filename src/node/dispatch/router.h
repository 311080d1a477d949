// Turns a data command into a request: chooses its destination, type and consistency level.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "commands/prefixes.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/keyspaces/split_counter.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/dispatch/destination.h"
#include "node/dispatch/key_spread.h"
#include "node/dispatch/levels.h"
#include "node/features/admission/admission.h"
#include "node/features/blocking/request.h"
#include "node/features/cluster_port/cluster_port.h"
#include "node/features/forwarding/forwarded_request.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/operation.h"
#include "node/replication/ordered/integrity/quarantine.h"
#include "node/replication/ordered/reads/read.h"
#include "node/replication/ordered/write.h"
#include "node/replication/query/scatter_read.h"
#include "node/replication/scripts/module.h"

namespace kvorum::node {

class Router {
 public:
  struct Deps {
    Admission& admission;
    const Keyspaces& keyspaces;
    const Quarantine& quarantine;
    const OrderedRead::Deps& ordered_reads;
    const OrderedWrite::Deps& ordered_writes;
    ScriptsModule& scripts;
    const BlockingRequest::Deps& blocking;
    const Fencing& fencing;
    const LeaderlessOperation::Deps& operations;
    const ScatterRead::Deps& scatter_reads;
    Levels& levels;
    const ForwardedRequest::Deps& forwarded;
    ClusterPort& port;
  };

  explicit Router(const Deps& deps) : deps_(deps) {}
  void set_split_counter(SplitCounter& counter) { split_counter_ = &counter; }

  Result<RequestPtr> route(const Session& session, Command& command, const Wrappers& around) const;
  // A shortcut for a command without prefixes whose first argument decides its partition and
  // level. Returns null in leaderless keyspaces, and if route() would refuse the command.
  RequestPtr route_plain(const Session& session, const Command& command) const;
  // Chooses the level and partition of a command without prefixes. False if they depend on its
  // keys.
  bool choose_for_any_keys(const Session& session, const Command& command, Terms& terms) const;
  // With terms from choose_for_any_keys(). Returns null if route() would refuse the command.
  RequestPtr route_with(const Terms& terms, const Session& session, const Command& command) const;
  // For a command that names no keys itself: a write or a linearizable read in the slot's
  // partition, or without a slot in the first. The keyspace must not be leaderless.
  Result<RequestPtr> route_to(std::optional<Slot> slot, const Session& session,
                              const Command& command, bool with_receipt) const;
  // Replaces a request that was redirected, or whose replica has left, and decodes its `command`.
  // That may borrow from `buffer`. Returns null if the request stays.
  Result<RequestPtr> route_again(const Session& session, const Request& old, Command& command,
                                 Bytes& buffer) const;
  // For a command whose partition and level are decided, in this node's replica.
  Result<RequestPtr> route_here(const Session& session, const Command& command, Terms terms) const;
  // Refuses a command between MULTI and EXEC that has to go to another node.
  Result<void> check_queued(Session& session, Command& command) const;

 private:
  struct Route {
    Destination destination = Destination::kLocal;
    Extent extent = Extent::kOnePartition;
    PartitionId partition = {};          // of the first key
    std::vector<PartitionId> only = {};  // limits the command to these partitions
  };

  BlockPool& pool() const { return deps_.ordered_writes.sessions.pool(); }
  bool has_replica(const Keyspace& keyspace, PartitionId id) const;
  // As for a command with keys in that partition.
  RouteFacts facts_of(const Session& session, const Keyspace& keyspace, const Command& command,
                      PartitionId id) const;
  Result<void> choose(const Session& session, const Keyspace& keyspace, Command& command,
                      Route& route) const;
  // For a keyspace with a plan to split it.
  void count_for_split(const Session& session, const Keyspace& keyspace,
                       const Command& command) const;
  // KV.DUMP and KV.DIGEST ask no other node at the weakest levels, if this one has any partition.
  // Nor does another node's data stand in for a damaged replica.
  Result<void> keep_inspection_local(const Keyspace& keyspace, const Wrappers& around,
                                     Route& route) const;
  // Sets what differs for a command that concerns more than the partition of its keys.
  Result<void> widen(const Session& session, const Keyspace& keyspace, Command& command,
                     RouteFacts& facts, Route& route) const;
  Result<RequestPtr> make(const Session& session, const Keyspace& keyspace, const Command& command,
                          Terms& terms, const Route& route) const;
  // For a command whose partition and level are decided. It is never redirected.
  Result<RequestPtr> route_in(const Session& session, const Keyspace& keyspace,
                              const Command& command, const Terms& terms) const;
  // For a command that was routed to a partition which a split has replaced.
  Result<RequestPtr> route_to_children(const Session& session, const Keyspace& keyspace,
                                       Command& command, Terms terms) const;
  // For a script on the Cluster port whose first key has turned out to be in that slot.
  Result<RequestPtr> route_to_owner(const Session& session, const Keyspace& keyspace,
                                    const Command& script, const Terms& terms, Slot slot) const;
  // For a command that runs in this node's replica.
  Result<void> admit(const Session& session, const Command& command) const;
  RequestPtr make_plain(const Session& session, const Keyspace& keyspace, const Command& command,
                        const Terms& terms) const;
  Result<RequestPtr> make_forwarded(const Keyspace& keyspace, const Command& command,
                                    const Terms& terms, Extent extent,
                                    std::span<const PartitionId> only = {}) const;
  Result<RequestPtr> make_local(const Session& session, const Keyspace& keyspace,
                                const Command& command, Terms& terms,
                                std::span<const PartitionId> only) const;
  RequestPtr make_script_change(const Session& session, const Command& command,
                                const Terms& terms) const;
  Result<RequestPtr> route_leaderless(const Session& session, const Keyspace& keyspace,
                                      const Command& command, Terms& terms, const Wrappers& around,
                                      std::unique_ptr<KeyLevels> mixed) const;

  Deps deps_;
  SplitCounter* split_counter_ = nullptr;
};

}  // namespace kvorum::node
