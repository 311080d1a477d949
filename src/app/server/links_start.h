// kvorum server --links: a node of the cluster that a delay file describes.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "app/common/config/config.h"

namespace kvorum::node {
class Node;
}

namespace kvorum::app {

class ClusterLinks;

struct LinksStart {
  NodeId self;
  ClusterConfig config;
  std::vector<std::string> delays;  // the arguments of KV.FAULT, for each link from this node

  void set_delays(node::Node& node) const;
};

Result<LinksStart> prepare_links_start(const ClusterLinks& links, NodeId self,
                                       const Environment& environment);

}  // namespace kvorum::app
