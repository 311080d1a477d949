// For tests: keeps a split at one of its steps.
#pragma once

#include <algorithm>

#include "model/cluster/meta.h"
#include "node/control/split/report.h"
#include "node/tests/test_cluster.h"
#include "raft/raft.h"

namespace kvorum::node {

// The leader of group 0 gets no report of a copy in that state.
inline void withhold_reports(TestCluster& cluster, CopyState state) {
  cluster.intercept = [&cluster, state](const Query& query) {
    const auto& receiver = cluster.node(query.to.value()).node;
    const auto report = decode_message<SplitReport>(query.command);
    return report && receiver != nullptr &&
           receiver->group(kMetaPartition)->role() == raft::Role::kLeader &&
           std::ranges::any_of(report->plans, [state](const auto& plan) {
             return std::ranges::contains(plan.second.copies, state, &CopyReport::state);
           });
  };
}

}  // namespace kvorum::node
