// The settings for time and memory limits. The value `default` returns each node to the limit that
// it started with.
#pragma once

#include <cstddef>

#include "node/base/client_memory.h"
#include "node/base/cluster/settings.h"
#include "node/base/options.h"

namespace kvorum::node {

// Those of scripts, commands and stream trimming. They change `options`.
void define_command_limits(Settings& settings, Options& options);
// maxmemory-clients. A percentage refers to `memory_budget`; if that is 0, it means `default`.
void define_client_limit(Settings& settings, ClientMemory& memory, std::size_t memory_budget);

}  // namespace kvorum::node
