// What a keyspace provides for a requested consistency level, and how such levels compare
// (docs/developing/consistency.md).
#pragma once

#include <cstddef>

#include "base/error.h"
#include "model/keyspace.h"
#include "model/level.h"

namespace kvorum {

// These fail with kLevel if the keyspace cannot honour `asked`.
Result<Level> provided_ordered(const Level& asked, std::size_t voters, bool write);
// The result names both W and R.
Result<Level> provided_leaderless(const Keyspace& keyspace, const Level& asked);
// For a read in either type of keyspace.
Result<Level> provided_level(const Keyspace& keyspace, const Level& asked, std::size_t voters);
// For a request that gets its level from the leaderless keyspace.
Result<Level> provided_by_default(const Keyspace& keyspace);

// Whether `a` guarantees all that `b` does. Both are provided by the same keyspace.
bool covers(const Level& a, const Level& b);

}  // namespace kvorum
