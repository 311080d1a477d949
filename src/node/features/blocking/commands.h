// Chooses between the blocking commands of lists and sorted sets, and those of streams.
#pragma once

#include "node/features/blocking/blocking_command.h"

namespace kvorum::node {

// Null if the command does not wait with these arguments.
Result<std::unique_ptr<BlockingCommand>> parse_blocking_command(const Command& command);

// WaitQueue::Supply for an unlocked partition.
std::optional<std::size_t> supply_of(Partition& partition, const WaitSource& source,
                                     std::size_t limit);

}  // namespace kvorum::node
