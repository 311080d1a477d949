#include "sim/invariants/health_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "health/health_text.h"
#include "model/cluster/meta.h"

namespace kvorum::sim {
namespace {

void await_available(Caller& caller, NodeId node) {
  constexpr int kAttempts = 20;
  std::string why;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const auto reply = caller.await({node}, {"INFO", "health"});
    const auto health = status::decode_health(reply.text);
    if (health && health->available) {
      return;
    }
    why = health && !health->problems.empty()
              ? health->problems.front().cause + " " + health->problems.front().effect
              : reply.text;
    caller.run_for(500ms);
  }
  caller.cluster().fail(Failure::kLiveness, "a cluster at rest is reported as available",
                        fmt::format("node {}: {}", node.value(), why));
}

}  // namespace

void check_health(Caller& caller) {
  auto& cluster = caller.cluster();
  const auto leader = cluster.leader(kMetaPartition);
  if (cluster.failure() != Failure::kNone || !leader || !cluster.unrest().empty()) {
    return;
  }
  const auto& config = cluster.servers().at(*leader)->node().group(kMetaPartition)->config();
  auto members = config.voters;
  members.insert(members.end(), config.learners.begin(), config.learners.end());
  const auto is_running = [&](NodeId node) {
    return cluster.servers().contains(node) && cluster.servers().at(node)->running();
  };
  if (std::ranges::all_of(members, is_running)) {
    for (const auto node : members) {
      await_available(caller, node);
    }
  }
}

}  // namespace kvorum::sim
