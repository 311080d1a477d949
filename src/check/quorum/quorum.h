// The guarantees of leaderless keyspaces (docs/developing/leaderless.md): no read returns a value
// that nobody wrote, and with R + W > N a read sees every write that was acknowledged before it
// began.
#pragma once

#include <cstdint>
#include <optional>

#include "check/history.h"
#include "check/verdict.h"
#include "model/levels/level.h"

namespace kvorum::check {

Verdict check_quorum(const History& history, const Budget& budget);

// The W or R that a level requests of `n` replicas. Empty if it leaves that to the keyspace, and 0
// for a sloppy quorum, which need not include any replica.
std::optional<std::uint8_t> requested_replicas(const Level& level, bool write, std::uint8_t n);

// The level at which an ordered keyspace serves a read.
Level served_when_ordered(const Level& level);

}  // namespace kvorum::check
