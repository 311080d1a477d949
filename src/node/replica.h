// The implementation of Node. It builds the modules, routes inputs to them and drains them
// (docs/internals/architecture.md). No module includes this header.
#pragma once

#include <cstdint>
#include <string>

#include "commands/arguments.h"
#include "dynamo/core.h"
#include "dynamo/message.h"
#include "kv/machine/machine.h"
#include "model/cluster/forward.h"
#include "model/cluster/query.h"
#include "node/base/auth/module.h"
#include "node/base/cluster/module.h"
#include "node/base/disk.h"
#include "node/base/options.h"
#include "node/base/output.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/connections.h"
#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/control/members/module.h"
#include "node/control/placement/module.h"
#include "node/control/split/module.h"
#include "node/control/transitions/module.h"
#include "node/dispatch/module.h"
#include "node/features/admission/admission.h"
#include "node/features/advisor/module.h"
#include "node/features/backup/module.h"
#include "node/features/blocking/module.h"
#include "node/features/cluster_port/cluster_port.h"
#include "node/features/eviction/module.h"
#include "node/features/forwarding/module.h"
#include "node/features/history/module.h"
#include "node/features/policy/policy_commands.h"
#include "node/features/pubsub/module.h"
#include "node/node.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/checkpoint/transfer_queue.h"
#include "node/replication/ordered/integrity/scan_scheduler.h"
#include "node/replication/ordered/module.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/query/module.h"
#include "node/replication/scripts/module.h"
#include "node/reporting/audit/module.h"
#include "node/reporting/sentinel/module.h"
#include "node/reporting/staleness/module.h"
#include "node/reporting/stats/module.h"
#include "node/reporting/stats/statistics.h"
#include "raft/message.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

class Replica final : public Node {
 public:
  Replica(Options options, Connections& connections, Now now);
  ~Replica() override;
  Result<void> restore(const store::Store& store);

  void connect(ConnId conn, ByteView address, Door door, Now now) override;
  void disconnect(ConnId conn) override;
  void hang_up(ConnId conn) override { sessions_.at(conn).sender = Session::Sender::kHungUp; }
  bool is_streaming(ConnId conn) const override;
  bool is_blocking(ConnId conn) const override;
  bool is_authenticated(ConnId conn) const override {
    return sessions_.at(conn).login.user != nullptr;
  }
  bool may_connect(ByteView address) const override { return auth_.quotas.may_connect(address); }
  void request(ConnId conn, Args args, Now now) override;
  void room(ConnId conn, Now now) override;
  void reject(ConnId conn, const Error& error, bool close, Now now) override;

  Incarnation replica() const override { return leaderless_.replica.replica(); }
  void greet(PeerHello& hello) const override;
  std::string objection(const PeerHello& peer) const override;
  void meet(const PeerHello& peer) override;
  void meet_stranger(const PeerHello& peer) override { cluster_.bootstrap.check_superseded(peer); }
  std::vector<Bytes> outdated_passwords() const override { return auth_.peers.outdated(); }
  std::vector<Bytes> peer_passwords() const override { return auth_.peers.passwords(); }
  void probed(ConnId conn, const std::string& failure, Now now) override;
  void peer_up(const PeerHello& peer, Now now) override;
  void peer_down(NodeId peer, Now now) override;
  void moving(NodeId peer, Instant since, Now now) override;
  void step(NodeId from, PartitionId id, const raft::Message& message, Now now) override;
  void step(const Forward& forward, Now now) override;
  void step(dynamo::Message message, Now now) override;
  void step(const Query& query, Now now) override;
  void step(Answer answer, Now now) override;
  Result<void> fault(ByteView command, Now now) override;
  void fault_answered(const FaultAnswer& answer, Now now) override;

  void step(DiskDone done, Now now) override;
  void tick(Now now) override;
  void drain(Output& out, Now now) override;
  void begin_shutdown(Now now) override;
  Duration shutdown_delay() const override { return failover_.shutdown_delay(); }
  bool idle() const override;
  bool has_failed() const override { return runtime_.has_failed(); }

  const raft::Raft* group(PartitionId id) const override;
  const kv::Machine* machine(PartitionId id) const override;
  const dynamo::Core* leaderless() const override { return &leaderless_.replica.core(); }
  std::uint64_t held_back_writes() const override { return memory_.work().held_back(); }
  bool uses_work_memory() const override { return !memory_.work().is_idle(); }
  bool writes(PartitionId id) const override;
  Term reported_term(PartitionId id) const override;
  void check_schedule() const override;
  void add_peer_bytes(std::size_t sent) override { statistics_.on_peer_bytes(sent); }
  void set_link_state(NodeId peer, const LinkState& state) override;
  bool is_late(Now now) override { return runtime_.pacer().is_late(now.mono); }

 private:
  // The node-wide periodic work: every 100 ms, and every second.
  void sweep();
  void monitor();
  void share_disk_state();
  // During a shutdown: whether it leads no other node, and owes no reply.
  bool has_handed_over() const;
  // Collects what the modules store of their own state.
  void persist(store::Batch& batch);
  // Drains both cores and resumes the sessions. Returns whether that made more work.
  bool run_round(Output& out, store::Batch& batch, bool first);
  // Has each module adopt what group 0 has applied.
  void refresh_metadata();
  // For the splits that have just switched. Their parents are still open.
  void on_switches();
  void refresh_members();
  void share_stored_flushes();
  // Sends the iteration's disk work as one job under one ticket.
  void submit(store::Batch batch, Output& out);
  std::uint64_t add_write_job(store::Batch&& batch, Output& out);  // returns its ticket

  Options options_;
  Runtime runtime_;
  Sessions sessions_;
  Statistics statistics_;
  Pipeline pipeline_;
  Handlers handlers_;
  DiskBudget disk_;
  MemoryBudget memory_;
  Partitions partitions_;
  ClusterModule cluster_;
  AuthModule auth_;
  PolicyCommands policies_{handlers_, cluster_, auth_.users};
  OrderedModule ordered_;
  ScriptsModule scripts_{runtime_, sessions_, partitions_, cluster_, ordered_};
  BlockingModule blocking_;
  ClusterPort cluster_port_{
      {runtime_, sessions_, pipeline_, partitions_, cluster_, ordered_.groups}};
  PubSubModule pubsub_;
  LeaderlessModule leaderless_;
  QueryModule query_;
  HistoryModule history_;
  BackupModule backup_;
  MembersModule members_;
  TransitionsModule transitions_;
  EvictionModule eviction_;
  AdvisorModule advisor_;
  ForwardingModule forwarding_{{runtime_, sessions_, pipeline_, memory_, partitions_, cluster_,
                                auth_.authorizer, ordered_.groups}};
  Admission admission_{{runtime_, sessions_, disk_, memory_, partitions_, cluster_, ordered_.groups,
                        scripts_.running, leaderless_, eviction_}};
  DispatchModule dispatch_;
  AuditModule audit_{{runtime_, sessions_, partitions_, cluster_, members_, dispatch_.dispatcher},
                     handlers_,
                     ordered_.partition_deps.observers};
  StalenessModule staleness_;
  StatsModule stats_;
  FailoverModule failover_;
  TransferQueue transfers_{runtime_};
  PlacementModule placement_{{runtime_, sessions_, pipeline_, disk_, memory_, partitions_, cluster_,
                              ordered_, transfers_, cluster_port_, members_, eviction_.limit,
                              eviction_.counter, pubsub_.relayed}};
  SplitModule split_{
      {runtime_, disk_, memory_, partitions_, cluster_, ordered_,
       SplitHold::Deps{runtime_, sessions_, pipeline_, cluster_.metadata, partitions_,
                       ordered_.groups, admission_.pause, eviction_.evictor, blocking_.waiters,
                       forwarding_, placement_}}};
  ScanScheduler scans_{runtime_, partitions_};
  std::uint64_t next_ticket_ = 1;
  Timer sweep_{runtime_.timers(), [this] { sweep(); }};
  Timer pace_sample_{runtime_.timers()};  // its delay shows whether the event loop is late
  Timer monitor_{runtime_.timers(), [this] { monitor(); }};
};

}  // namespace kvorum::node
