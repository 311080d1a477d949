#include "lab/runner/client_sessions.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <variant>

#include "lab/applications/application.h"
#include "lab/runner/requests.h"
#include "model/levels/level_table.h"

namespace kvorum::lab {

Reconnects reconnects_of(const Scenario& scenario) {
  if (scenario.pool.value_or(false)) {
    return Reconnects::kEachRequest;
  }
  if (const auto* application = application_of(scenario);
      application != nullptr && application->moves) {
    return Reconnects::kEachRound;
  }
  const auto affects_node = [](const FaultAction& fault) {
    return fault.verb != FaultVerb::kLinks;
  };
  bool node_fails = std::ranges::any_of(scenario.faults, affects_node, &TimedFault::action);
  for (const auto& client : scenario.clients) {
    for (const auto& step : client.steps) {
      if (std::holds_alternative<Move>(step)) {
        return Reconnects::kOnMove;
      }
      const auto* fault = std::get_if<FaultAction>(&step);
      node_fails = node_fails || (fault != nullptr && affects_node(*fault));
    }
  }
  return node_fails ? Reconnects::kOnFailure : Reconnects::kNever;
}

bool is_per_session(const Level& level) { return row_of(level.kind).moves; }

bool passes_token(const ScenarioClient& client, const Scenario& scenario) {
  return scenario.session_tokens && is_per_session(client.level.value_or(scenario.level));
}

bool relies_on_tokens(const Scenario& scenario) {
  const auto passes = [&](const ScenarioClient& client) { return passes_token(client, scenario); };
  return reconnects_of(scenario) != Reconnects::kNever &&
         std::ranges::any_of(cast_of(scenario, 0), passes);
}

std::string describe_level(const Scenario& scenario) {
  return to_string(scenario.level) + (relies_on_tokens(scenario) ? " with session tokens" : "");
}

check::History split_by_connection(check::History history, const RunRecord& record) {
  std::map<std::int32_t, std::size_t> connections;  // so far, by client
  for (const auto& event : record.events) {
    auto& count = connections[event.client];
    if (event.kind == EventKind::kConnected) {
      ++count;
    } else if (event.kind == EventKind::kReply && count > 1) {
      history.operations.at(static_cast<std::size_t>(event.operation)).client =
          history.client(fmt::format("{} (connection {})", event.client, count));
    }
  }
  return history;
}

}  // namespace kvorum::lab
