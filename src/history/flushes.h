// Finds FLUSHDB and FLUSHALL in log entries.
#pragma once

#include <vector>

#include "base/time.h"
#include "model/entry.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::history {

// Includes those in transactions and scripts. Only applying the entry shows whether WATCH aborts
// one. For a series, the entry must be the joined one.
bool may_flush(const Entry& entry);

// What a flush logs in one partition.
struct FlushPart {
  WallMs time;
  PartitionId partition;
  const Keyspace* keyspace = nullptr;
  std::size_t databases = 0;  // how many ordered ones FLUSHALL would have emptied
};

struct Flush {
  WallMs time;                         // of its earliest part
  const Keyspace* keyspace = nullptr;  // null: all databases
};

// The log does not say which parts belong together, so this goes by their times. The result is
// sorted by time.
std::vector<Flush> join_flush_parts(std::vector<FlushPart> parts);

}  // namespace kvorum::history
