// Reads the status text of another process, which may run another release, or be Redis. Unknown
// lines and fields are skipped. A field that is missing or malformed keeps its default.
#pragma once

#include "base/bytes.h"
#include "health/info.h"
#include "health/node_status.h"

namespace kvorum::status {

NodeStatus decode_status(ByteView text);
Readiness decode_readiness(ByteView text);
RemoteInfo decode_info(ByteView text);
NodeSummary decode_summary(ByteView text);

}  // namespace kvorum::status
