// Corrects one node's health report with those of the nodes that it does not hear. A tool may reach
// both sides of a network partition, and must not advise to start a node that has answered it.
#pragma once

#include <vector>

#include "health/health.h"

namespace kvorum::status {

// Whether the report blames the node or its links, without having heard from it.
bool lacks_view_of(const Health& health, const NodeHealth& node);

// `views` are reports of other nodes of the same cluster. The counts and the verdict do not change.
void add_other_views(const std::vector<Health>& views, Health& health);

}  // namespace kvorum::status
