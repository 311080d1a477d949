// When a scenario's clients open new connections, and what becomes of their sessions.
#pragma once

#include <cstdint>
#include <string>

#include "check/history.h"
#include "lab/runner/run_record.h"

namespace kvorum::lab {

enum class Reconnects : std::uint8_t {
  kNever,        // unless a request times out
  kOnFailure,    // a fault stops or freezes a node
  kOnMove,       // a client has a `move` step
  kEachRound,    // of the application
  kEachRequest,  // with a pool
};
// The last of these that applies to any client.
Reconnects reconnects_of(const Scenario& scenario);

// Whether the level's guarantee ends with the connection, unless the client passes a token.
bool is_per_session(const Level& level);
// Whether the client passes its session token to each new connection.
bool passes_token(const ScenarioClient& client, const Scenario& scenario);
// Whether clients reconnect, and some of them pass tokens.
bool relies_on_tokens(const Scenario& scenario);
// "quorum", or "causal with session tokens".
std::string describe_level(const Scenario& scenario);

// Makes each connection a client of its own. `history` is history_of(record).
check::History split_by_connection(check::History history, const RunRecord& record);

}  // namespace kvorum::lab
