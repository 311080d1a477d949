// INFO health and INFO events: collects the facts for status::assess(), which makes all decisions.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "health/event_log.h"
#include "node/base/cluster/module.h"
#include "node/control/members/module.h"
#include "node/features/admission/key_monitor.h"
#include "node/features/admission/workers.h"
#include "node/reporting/staleness/meter.h"

namespace kvorum::node {

class ClusterHealth {
 public:
  struct Deps {
    const Runtime& runtime;
    ClusterModule& cluster;
    Partitions& partitions;
    const GroupDirectory& groups;
    const Leaderless& leaderless;
    const ClusterObserver& observer;
    const MemoryLimit& limit;
    const KeyMonitor& keys;
    const Workers& workers;
    const StalenessMeter& meter;
    status::UserLevels user_levels;
    std::function<std::vector<std::string>()> notes;
  };

  explicit ClusterHealth(Deps deps) : deps_(std::move(deps)) {}

  status::Health assess() const;
  status::RecentEvents events() const;
  // Records events and leaders, unless it has run in the last two seconds.
  void observe();

 private:
  struct SeenLeader {
    NodeId node;
    Instant at;
  };

  void remember_leaders();
  NodeId leader_of(PartitionId id) const;
  status::HealthFacts collect() const;
  status::NodeFacts node_facts(const ClusterMember& member, const ClusterView& view) const;
  status::PartitionFacts ordered_facts(PartitionId id) const;
  status::KeyspaceFacts ordered_facts(const Keyspace& keyspace) const;
  status::KeyspaceFacts leaderless_facts(const Keyspace& keyspace, const MemberList& members) const;

  Deps deps_;
  status::EventLog log_;
  std::map<PartitionId, SeenLeader> leaders_;
  Instant recorded_at_ = deps_.runtime.started();  // the links need a moment to come up
};

}  // namespace kvorum::node
