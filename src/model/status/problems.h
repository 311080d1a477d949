// Names each cause of trouble once, with its effect and its remedy.
#pragma once

#include <vector>

#include "model/status/availability.h"

namespace kvorum::status {

// Of nodes, links and quorums.
void add_node_problems(const HealthFacts& facts, const Availability& availability,
                       std::vector<Problem>& problems);
// Of limits, moves, versions and the configuration.
void add_cluster_problems(const HealthFacts& facts, const Availability& availability,
                          std::vector<Problem>& problems);

// The members that meet the condition, except those that have been removed.
NodeIds members_where(const HealthFacts& facts, const auto& condition) {
  NodeIds nodes;
  for (const auto& node : facts.nodes) {
    if (!is_removed(node) && condition(node)) {
      nodes.push_back(node.id);
    }
  }
  return nodes;
}

}  // namespace kvorum::status
