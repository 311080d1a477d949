// What is to be known of each kind of level, as data: a row each in levels.def.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>

#include "base/bytes.h"
#include "model/levels/level.h"

namespace kvorum {

enum class OwnLevel : std::uint8_t { kNone, kOrdered, kLeaderless };

struct LevelRow {
  LevelKind kind;
  ByteView word;
  OwnLevel own;
  LevelKind ordered;
  bool moves;
};

inline constexpr LevelRow kLevelRows[] = {
#define KVORUM_LEVEL(kind, word, own, ordered, moves, judged) \
  {LevelKind::kind, word, OwnLevel::own, LevelKind::ordered, moves},
#include "model/levels/levels.def"
#undef KVORUM_LEVEL
};

constexpr bool rows_are_in_order() {
  for (std::size_t i = 0; i < std::size(kLevelRows); ++i) {
    if (static_cast<std::size_t>(kLevelRows[i].kind) != i) {
      return false;
    }
  }
  return true;
}
static_assert(rows_are_in_order(), "levels.def has the order of enum LevelKind");

constexpr const LevelRow& row_of(LevelKind kind) {
  return kLevelRows[static_cast<std::size_t>(kind)];
}
inline bool is_ordered(const Level& level) { return row_of(level.kind).own == OwnLevel::kOrdered; }
// Whether only an ordered keyspace provides it.
inline bool needs_order(const Level& level) { return row_of(level.kind).ordered == level.kind; }
// `lease` is linearizable as long as clocks keep their bound (raft/lease.h).
inline bool is_linearizable(const Level& level) {
  return level.kind == LevelKind::kLinearizable || level.kind == LevelKind::kLease;
}
// Whether the level is defined by the number of replicas that a request waits for.
inline bool counts_replicas(const Level& level) {
  return level.kind == LevelKind::kEventual || level.kind == LevelKind::kQuorum ||
         level.kind == LevelKind::kAll;
}

}  // namespace kvorum
