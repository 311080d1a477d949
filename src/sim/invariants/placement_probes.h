// Compares what nodes answer with the placement that they have applied. A node that lacks a vote is
// not ready, and one that knows of three replicas refuses w=3. The writes that succeed expire.
// No node may say that nodes can stop without which a partition has no majority running.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>

#include "sim/engine/caller.h"
#include "sim/engine/load.h"

namespace kvorum::sim {

class PlacementProbes final : public Load {
 public:
  explicit PlacementProbes(Caller& caller);

  void start() override;
  void on_iteration(const Server& server);
  void check() override;
  void report(Outcome& outcome) override { outcome.counts.merge(counts_); }

 private:
  using Condition = std::function<bool(const Server&)>;
  struct Probe {
    NodeId node;
    Condition condition;
    bool has_held;
  };

  // Calls `done` only if the condition holds from now until the reply.
  void ask(const Server& server, const Caller::Args& args, const Condition& condition,
           const Caller::Done& done);
  void probe_readiness(const Server& server);
  void probe_level();
  void probe_stop();

  Caller& caller_;
  Cluster& cluster_;
  Prng random_;
  Prng stop_random_;
  std::list<Probe> open_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace kvorum::sim
