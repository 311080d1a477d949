// Records the requests of a running cluster, with one thread for each member.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "app/audit/audit_flags.h"
#include "check/positions/history.h"
#include "client/connection.h"

namespace kvorum::app {

struct RecordedAudit {
  check::positions::History history;
  std::optional<std::string> shortfall;  // why this is only a part of what was asked for
};

// Finds the members through the first endpoint that answers, and shows progress on standard error.
// The caller must hold_signals(); a signal ends the audit. It fails if no node can be recorded.
Result<RecordedAudit> record_audit(const std::vector<client::Endpoint>& endpoints,
                                   const AuditOptions& options);

}  // namespace kvorum::app
