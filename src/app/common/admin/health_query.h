// Asks a cluster for its health, for `kvorum status`, `members` and `cluster status`.
#pragma once

#include <string>
#include <vector>

#include "base/error.h"
#include "client/connection.h"
#include "health/health.h"

namespace kvorum::app {

// Asks the first of these nodes that answers. If it reports an outage, it may only be partitioned
// from the others, so the members that it cannot reach are asked too, and the best view counts.
// The remedies name the directory `data`, or else the default one, if it is that of this cluster.
Result<status::Health> query_health(const std::vector<client::Endpoint>& endpoints,
                                    const std::string& data = {});

}  // namespace kvorum::app
