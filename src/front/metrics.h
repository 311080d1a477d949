// A node's status in Prometheus' text format (version 0.0.4).
#pragma once

#include <string>

#include "health/info.h"
#include "health/node_status.h"

namespace kvorum::front {

std::string metrics_text(const status::Info& info, const status::NodeStatus& node);

}  // namespace kvorum::front
