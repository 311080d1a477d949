// KV.MEMBERS CANSTOP. It asks every node for its condition, and passes those to check_stop().
#pragma once

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "health/condition.h"
#include "health/quorum_rule.h"
#include "node/base/cluster/module.h"
#include "node/base/session/handlers.h"
#include "node/control/members/observer.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

struct NodeCondition;

Bytes encode_condition(const NodeCondition& condition);
std::optional<NodeCondition> decode_condition(ByteView bytes);

class StopCommand {
 public:
  // What the modules that are built later know.
  struct Sources {
    std::function<std::optional<status::Condition>()> redundancy;  // Readiness::redundancy()
    std::function<bool()> has_full_disk;
    status::UserLevels user_levels;
  };

  StopCommand(ClusterModule& cluster, const Partitions& partitions, const ClusterObserver& observer)
      : cluster_(cluster), partitions_(partitions), observer_(observer) {}

  void set_sources(Sources sources) { sources_ = std::move(sources); }
  // `args` follow the subcommand.
  Result<RequestPtr> make_request(Args args) const;
  void on_query(const Query& query) const;

 private:
  class SurveyRequest;

  NodeCondition own_condition() const;

  ClusterModule& cluster_;
  const Partitions& partitions_;
  const ClusterObserver& observer_;
  Sources sources_;
};

}  // namespace kvorum::node
