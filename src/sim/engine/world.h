// The cluster, the faults and the loads of one run.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "base/check.h"
#include "sim/engine/caller.h"
#include "sim/engine/nemesis.h"
#include "sim/invariants/loss.h"

namespace kvorum::sim {

class Load;

class World final : private Audience {
 public:
  World(const Options& options, const Trace::Sink& sink);
  ~World() override;

  Cluster& cluster() { return cluster_; }
  Nemesis& nemesis() { return nemesis_; }
  Loss& loss() { return loss_; }
  const Trace::Sink& sink() const { return sink_; }
  Caller& caller() { return callers_.front(); }
  // For a load that numbers its own connections, or uses another port.
  Caller* new_caller(std::uint64_t first_conn, node::Door door = node::Door::kLogin) {
    return &callers_.emplace_back(cluster_, first_conn, door);
  }
  NodeId node_for_last_checks();
  // Leaderless versions cannot be followed if a recovery reverts the keyspace table, or if `fast`
  // is dropped.
  bool tracks_versions() const { return !loss_.of_table && cluster_.options().key_limit_kb == 0; }

  Instant faults_end() const { return faults_end_; }  // at the latest
  void postpone_faults_end(Duration delay) { faults_end_ += delay; }

  const std::vector<std::unique_ptr<Load>>& loads() const { return loads_; }
  template <class Hook, class... Args>
  void call_loads(Hook hook, Args&... args) {
    for (const auto& load : loads_) {
      (*load.*hook)(args...);
    }
  }
  // A constructor finds only the loads that come before it in the registry.
  template <class T>
  T& load() {
    T* found = nullptr;
    for (const auto& one : loads_) {
      found = found != nullptr ? found : dynamic_cast<T*>(one.get());
    }
    CHECK(found != nullptr, "the load is not in the registry, or not yet constructed");
    return *found;
  }

 private:
  void started(const Server& server) override;
  void turned(const Server& server) override;
  void exited(NodeId node, bool disk_damaged) override { nemesis_.exited(node, disk_damaged); }
  void retired(const Server& server) override;

  Trace::Sink sink_;
  Cluster cluster_;
  Nemesis nemesis_;
  Loss loss_;
  std::deque<Caller> callers_;
  Instant faults_end_;
  std::vector<std::unique_ptr<Load>> loads_;
};

}  // namespace kvorum::sim
