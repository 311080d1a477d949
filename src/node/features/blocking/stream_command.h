// XREAD and XREADGROUP as blocking commands.
#pragma once

#include <memory>

#include "node/features/blocking/blocking_command.h"

namespace kvorum::node {

// Null if the command replies at once: it has no BLOCK, or it reads a consumer's history.
Result<std::unique_ptr<BlockingCommand>> parse_stream_command(const Command& command);

// supply_of() for streams. A deleted group serves all of its waiters, who then get an error.
std::size_t stream_supply(Partition& partition, const WaitSource& source, std::size_t limit);

}  // namespace kvorum::node
