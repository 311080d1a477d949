// Names each cause of trouble once, with its effect and its remedy.
#pragma once

#include <string>
#include <vector>

#include "health/availability.h"
#include "health/link_diagnosis.h"

namespace kvorum::status {

// Of nodes, links and quorums.
void add_node_problems(const HealthFacts& facts, const Availability& availability,
                       const LinkDiagnosis& diagnosis, std::vector<Problem>& problems);
// Of limits, moves, splits, healing, versions and the configuration.
void add_cluster_problems(const HealthFacts& facts, const Availability& availability,
                          const LinkDiagnosis& diagnosis, std::vector<Problem>& problems);

// These return the kind, the cause, the remedy and the nodes. The severity is a warning.
Problem down_problem(const NodeIds& nodes);
Problem unresponsive_problem(const NodeIds& nodes);
// The links must have the same cause, and be ordered by `from`.
Problem link_problem(const std::vector<FailingLink>& links,
                     const std::vector<InjectedFault>& faults = {});
// A notice of the injected faults that are not the cause of a link problem.
Problem fault_notice(const std::vector<InjectedFault>& faults);
// A notice of a split's plan, its progress, or why it was cancelled.
Problem split_notice(const SplitFacts& split);
// One sentence, for a move that waits for these nodes. It starts with kStartAwaitedNodes unless all
// of them run.
std::string awaited_nodes_remedy(const NodeIds& nodes, const NodePredicate& runs);

inline constexpr ByteView kStartAwaitedNodes = "Start, repair or remove";
inline constexpr const char* kFaultRemedy =
    "Run `KV.FAULT heal`, which clears all injected faults.";

// A node's assessment does not know the directory of a local cluster. A command that needs it ends
// with this.
inline constexpr ByteView kDataPlaceholder = " --data DIR";
// Makes each `kvorum` command of the problems act on the cluster in `directory`, unless that is
// empty. Without --data, it would act on the cluster at the default port or directory.
void name_cluster_directory(Health& health, ByteView directory);

// Its nodes seem to be down or frozen.
bool is_absence_problem(const Problem& problem);
bool is_link_problem(const Problem& problem);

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
