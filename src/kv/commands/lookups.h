// keyspace_hits and keyspace_misses: whether the keys that commands read exist.
#pragma once

#include <cstdint>

#include "model/command.h"

namespace kvorum::kv {

class Table;

struct Lookups {
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;

  void count(bool found) { ++(found ? hits : misses); }
};

// Call it just before the command runs, on one node only. As in Redis, it counts the keys of reads,
// the sources of writes, and the key of a write that returns a string's old value. Scripts count
// their calls when they make them. Does nothing if `lookups` is null.
void count_lookups(const Command& command, const Table& table, Lookups* lookups);

}  // namespace kvorum::kv
