// Feeds the silence clocks from PeerHealth. It runs on every node, so that a new leader of group 0
// does not start counting from zero.
#pragma once

#include <optional>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/members/silence_clocks.h"

namespace kvorum::node {

// Whether the member has a working disk, and a link in both directions to this node or to one of
// its peers. Otherwise it is silent.
bool is_well(const ClusterModule& cluster, NodeId node);

class SilenceMonitor {
 public:
  // Defines the setting replace-replicas-after.
  SilenceMonitor(const Runtime& runtime, ClusterModule& cluster);
  SilenceMonitor(const SilenceMonitor&) = delete;  // the setting refers to it

  void tick();
  const SilenceClocks& clocks() const { return clocks_; }

 private:
  NodeLinks broken_links(const std::vector<NodeId>& silent) const;

  const Runtime& runtime_;
  const ClusterModule& cluster_;
  SilenceClocks clocks_;
  std::optional<Instant> ticked_at_;
};

}  // namespace kvorum::node
