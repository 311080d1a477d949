// What a keyspace provides for a requested consistency level, and how such levels compare
// (docs/developing/consistency.md).
#pragma once

#include <cstddef>

#include "base/error.h"
#include "model/keyspaces/keyspace.h"
#include "model/keyspaces/placement.h"
#include "model/levels/level.h"

namespace kvorum {

// These fail with kLevel if the keyspace cannot honour `asked`.
Result<Level> provided_ordered(const Level& asked, std::size_t voters, bool write);
// The result names both W and R.
Result<Level> provided_leaderless(const Keyspace& keyspace, const Level& asked);
// For a read in either type of keyspace.
Result<Level> provided_level(const Keyspace& keyspace, const Level& asked, std::size_t voters);
// For a request that gets its level from the leaderless keyspace.
Result<Level> provided_by_default(const Keyspace& keyspace);

// Whether the level names only one of W and R, as `r=3` does.
inline bool names_one_count(const Level& level) {
  return level.kind == LevelKind::kQuorum && (level.w == 0) != (level.r == 0);
}

// The levels that may apply to a key, in order of precedence; null where none is set.
struct LevelSources {
  const Level* connection = nullptr;
  const Level* prefix = nullptr;
  const Level* user = nullptr;
};

inline Share share_of(const Level& asked) {
  if (asked.kind == LevelKind::kQuorum && asked.w == 0 && asked.r == 0) {
    return Share::kMajority;
  }
  return asked.kind == LevelKind::kAll ? Share::kAll : Share::kCount;
}

struct InheritedLevel {
  Level met;
  Share share = Share::kCount;  // of the count that the request uses
};

// For a level that names one count. The other one comes from the first source that determines it,
// or else from the keyspace. If it is the count that the request uses, the request also keeps the
// session guarantees of that source.
Result<InheritedLevel> provided_with_inherited_count(const Keyspace& keyspace, const Level& asked,
                                                     const LevelSources& sources, bool write);

// Whether `a` guarantees all that `b` does. Both are provided by the same keyspace.
bool covers(const Level& a, const Level& b);

// What a request for `key` gets during a transition of a leaderless keyspace, if the policies
// provide `met` for the level `asked`: the larger of the old and new counts of the key's prefix. A
// level whose reads may miss writes anyway stays as it is, so it can keep the key available.
Level provided_in_transition(const Keyspace& keyspace, ByteView key, const Level* asked,
                             const Level& met);

}  // namespace kvorum
