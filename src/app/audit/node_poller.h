// Collects the audit records of one node.
#pragma once

#include "app/audit/audit_state.h"

namespace kvorum::app {

// Returns when the audit ends or the node has left the cluster. It reconnects after any failure,
// and adds the time between to the history's gaps.
void poll_node(AuditState& state, NodeId node);

}  // namespace kvorum::app
