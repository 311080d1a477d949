// Requests on the Sentinel port, which has a command set of its own and reaches no data.
#pragma once

#include <optional>
#include <set>

#include "node/auth/authorizer.h"
#include "node/commands/arguments.h"
#include "node/failover/events.h"
#include "node/failover/monitor.h"
#include "node/failover/primary.h"
#include "node/failover/sentinel_command.h"
#include "node/runtime.h"
#include "node/session/request.h"
#include "node/session/sessions.h"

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
