// The commands that have no state of their own, such as PING, TIME and COMMAND.
#pragma once

#include "node/base/cluster/clock.h"
#include "node/base/options.h"
#include "node/base/session/handlers.h"

namespace kvorum::node {

void bind_basic_commands(Handlers& handlers, const ClusterClock& clock, const Options& options);

}  // namespace kvorum::node
