// One client of a leaderless keyspace, and where it works. For free_load.cc and free_draw.cc alone.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/prng.h"
#include "sim/engine/chance.h"
#include "sim/loads/leaderless/free_load.h"

namespace kvorum::sim {

struct Space {
  const char* name;
  const char* words;  // of KV.KEYSPACE CREATE; null: it is there from the start
  bool siblings;
};
// Not `lexical`, whose rule may drop what was never concurrent.
inline constexpr std::array<Space, 4> kSpaces = {{
    {"fast", nullptr, false},
    {"safe", "durability=fsync partitions=2", false},
    {"cart", "conflict=siblings partitions=2", true},
    {"vault", "conflict=siblings durability=fsync partitions=1", true},
}};

inline constexpr Space kSweptSpace = {FreeLoad::kSwept, "partitions=1", false};
// A run has one of each.
inline constexpr std::array<Space, 2> kTrailSpaces = {{
    {FreeLoad::kTrail, "partitions=2", false},
    {FreeLoad::kTrail, "conflict=siblings partitions=2", true},
}};
inline constexpr std::array<Space, 2> kTalkSpaces = {{
    {FreeLoad::kTalk, "level=causal partitions=4", false},
    {FreeLoad::kTalk, "level=causal conflict=siblings partitions=4", true},
}};

inline const Space* space_of(const Options& options, std::uint32_t client, bool sweeps) {
  const auto chance = [&](const char* name, std::uint32_t one, std::uint64_t part,
                          std::uint64_t whole) {
    return chance_of(options.seed, name, one).chance(part, whole);
  };
  if (sweeps) {
    return &kSweptSpace;
  }
  if (chance("leaderless talkers", client, bound_of(options.talk_percent), 100)) {
    return &kTalkSpaces[chance("siblings of talk", 0, 1, 3) ? 1 : 0];
  }
  if (chance("leaderless sessions", client, 1, 3)) {
    return &kTrailSpaces[chance("siblings of trails", 0, 1, 4) ? 1 : 0];
  }
  return &kSpaces[chance_of(options.seed, "leaderless keyspace", client).below(kSpaces.size())];
}

struct ReceivedContext {
  std::string text;
  Instant at;
};

struct FreeLoad::Client {
  Client(const Options& options, std::uint32_t its_number, bool sweeps)
      : number(its_number),
        requests(chance_of(options.seed, "leaderless requests", number)),
        pauses(chance_of(options.seed, "leaderless pauses", number)),
        moves(chance_of(options.seed, "leaderless moves", number)),
        space(space_of(options, its_number, sweeps)) {}

  bool sweeps() const { return space == &kSweptSpace; }
  bool talks() const { return ByteView(space->name) == FreeLoad::kTalk; }
  bool moves_on() const { return FreeLoad::in_session(space->name); }

  std::uint32_t number;
  Prng requests, pauses, moves;
  const Space* space;
  std::uint32_t session = 0;
  std::map<std::string, ReceivedContext> contexts;  // by key: that of the last reply
  std::set<std::string> known_values;  // that it has read or written, where siblings are kept
  std::string token;                   // of its session, once it asked for one
  std::uint64_t conn = 0;
  NodeId node;
  std::optional<wire::ReplyParser> parser;  // of the connection
  std::deque<Open> open;
  Instant last_sent{};
  bool entered = false;
  bool rebuffed = false;
  bool ends_session = false;  // what it has seen is not to be had
  bool armed = false;
};

}  // namespace kvorum::sim
