// Requests on the Sentinel port, which has a command set of its own and reaches no data.
#pragma once

#include <optional>
#include <set>

#include "commands/arguments.h"
#include "node/base/auth/authorizer.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/sessions.h"
#include "node/reporting/sentinel/events.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/sentinel/primary.h"
#include "node/reporting/sentinel/sentinel_command.h"

namespace kvorum::node {

class SentinelPort {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Authorizer& authorizer;
    NodeMonitor& monitor;
    const Primary& primary;
    SentinelEvents& events;
    SentinelCommand& command;
  };

  explicit SentinelPort(const Deps& deps) : deps_(deps) {}

  // Returns null for the connection commands that work as on the data port.
  RequestPtr make_request(Session& session, Args args);
  // Resumes the requests that wait for the primary to be confirmed.
  void wake_waiting();

 private:
  class PortRequest;

  Result<void> check(Session& session, Args args);
  ClientView view_of(const Session& session) const;
  void run(const Session& session, Args args, std::optional<std::uint64_t> round);

  Deps deps_;
  std::set<ConnId> waiting_;
};

}  // namespace kvorum::node
