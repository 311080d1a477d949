// The values of the keyspace option conflict=.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace kvorum {

// How a leaderless keyspace settles concurrent writes (docs/developing/leaderless.md).
enum class Conflict : std::uint8_t {
  kLww,       // the greatest (stamp, replica, counter) stays
  kSiblings,  // all stay until a write that has seen them supersedes them
  kLexical,   // the smallest value stays, as in the older HTTP system; a write may be lost
  kMerge,     // counters, hashes and sets merge (dynamo/merge/record.h); from cluster version 7
};
std::optional<Conflict> parse_conflict(ByteView word);
const char* to_string(Conflict conflict);

}  // namespace kvorum
