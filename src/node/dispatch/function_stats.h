// FUNCTION STATS while this node runs a long function. An ordinary read would wait for its end.
#pragma once

#include "node/ordered/partitions.h"
#include "node/session/request.h"
#include "node/session/sessions.h"

namespace kvorum::node {

// Null if no function has run for long enough to be killed.
RequestPtr report_running_function(Sessions& sessions, const Partitions& partitions);

}  // namespace kvorum::node
