// INFO. Sections and fields have Redis' names, which its tools read; the rest is in the section
// Kvorum.
#pragma once

#include "commands/arguments.h"
#include "health/info.h"
#include "node/base/auth/logins.h"
#include "node/base/auth/peer_access.h"
#include "node/base/auth/quotas.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/clock.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/options.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/connections.h"
#include "node/base/session/sessions.h"
#include "node/dispatch/levels.h"
#include "node/features/admission/workers.h"
#include "node/features/cluster_port/slot_map.h"
#include "node/features/eviction/module.h"
#include "node/features/pubsub/module.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/leadership/voter_recovery.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/stats/cluster_health.h"
#include "node/reporting/stats/memory_command.h"
#include "node/reporting/stats/readiness.h"
#include "node/reporting/stats/saves.h"
#include "node/reporting/stats/statistics.h"
#include "node/reporting/stats/topology.h"

namespace kvorum::node {

class Info {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const DiskQueue& disk;
    MemoryBudget& memory;
    Membership& membership;
    const Metadata& metadata;
    ClusterClock& clock;
    UserStore& users;
    const PeerAccess& peer_access;
    Quotas& quotas;
    Logins& logins;
    Partitions& partitions;
    const VoterRecovery& voter_recovery;
    Leaderless& leaderless;
    Statistics& statistics;
    Levels& levels;
    const KeyMonitor& keys;
    const Workers& workers;
    const Readiness& readiness;
    const PubSubModule& pubsub;
    EvictionModule& eviction;
    const Topology& topology;
    const StalenessMeter& staleness;
    const Saves& saves;
    const VersionGate& version;
    const SlotMap& slots;
    const GroupDirectory& groups;
    const ClusterHealth& health;
  };

  explicit Info(const Deps& deps) : deps_(deps) {}

  // The default sections if none is named. `cluster_client` asks on the Cluster port.
  status::Info collect(Args sections, KeyspaceId selected,
                       const Session* cluster_client = nullptr) const;
  // Whether collect() returns the section Keyspace.
  static bool includes_keyspaces(Args sections);
  MemoryFigures memory_figures() const;
  void reset_statistics();

 private:
  struct Sample {
    ProcessFigures process;
    ClientFigures clients;
    KeyspaceId selected;
    const Session* cluster_client;
  };

  void add_server(const Sample& sample, status::Section& out) const;
  void add_clients(const Sample& sample, status::Section& out) const;
  void add_memory(const Sample& sample, status::Section& out) const;
  void add_limits(const Sample&, status::Section& out) const;
  void add_persistence(const Sample&, status::Section& out) const;
  void add_stats(const Sample& sample, status::Section& out) const;
  void add_replication(const Sample& sample, status::Section& out) const;
  void add_cpu(const Sample& sample, status::Section& out) const;
  void add_modules(const Sample&, status::Section&) const {}
  void add_commands(const Sample&, status::Section& out) const;
  void add_cluster(const Sample& sample, status::Section& out) const;
  // Several codes of ours may have the same word.
  void add_errors(const Sample& sample, status::Section& out) const;
  // Tombstones are no keys; what has expired is one until it is forgotten.
  void add_keyspaces(const Sample& sample, status::Section& out) const;
  void add_node(const Sample& sample, status::Section& out) const;
  // What all nodes of the cluster report alike.
  void add_cluster_state(status::Fields& fields) const;
  void add_levels(const Sample&, status::Section& out) const {
    out.records = deps_.statistics.levels().records(deps_.levels);
  }
  void add_topology(const Sample&, status::Section& out) const { deps_.topology.fill(out); }
  void add_staleness(const Sample&, status::Section& out) const {
    out.records = deps_.staleness.records();
  }
  void add_history(const Sample&, status::Section& out) const {
    out.records = deps_.topology.rate_history().records(deps_.runtime.now().mono);
  }
  void add_health(const Sample&, status::Section& out) const;
  void add_events(const Sample&, status::Section& out) const;
  bool has_placed_seat(const Partition& partition) const;
  bool is_meant_to_vote() const;
  bool is_voter() const;
  std::uint64_t expired_keys() const;

  Deps deps_;
};

}  // namespace kvorum::node
