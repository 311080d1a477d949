// MEMORY STATS, DOCTOR and PURGE.
#pragma once

#include <cstdint>

#include "model/reply.h"

namespace kvorum::node {

struct MemoryFigures {
  std::uint64_t resident = 0;
  std::uint64_t peak_resident = 0;
  std::uint64_t dataset = 0;  // in memory
  std::uint64_t clients = 0;
  std::uint64_t logical = 0;  // what maxmemory limits
  std::uint64_t keys = 0;     // of ordered keyspaces
  bool is_above_budget = false;
  bool is_at_maxmemory = false;
};

void reply_memory_report(ByteView subcommand, const MemoryFigures& figures, ReplyWriter& reply);

}  // namespace kvorum::node
