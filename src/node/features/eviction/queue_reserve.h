// Which commands and transactions may use the reserve of a keyspace that holds a queue: the room
// between its own limit and the ceiling. A producer pushes onto a list, or adds to a schedule. A
// worker registers itself, takes locks and records its jobs, also before its first pop and on other
// connections, so the rules look at the commands. Only the push of a due job depends on its
// connection. The rules for scripts are in kv/machine/evaluation/script_growth.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/time.h"
#include "commands/arguments.h"
#include "commands/commands.h"
#include "kv/storage/table.h"
#include "model/command.h"

namespace kvorum::node {

// A keyspace holds a queue while it has a list, and for so long afterwards: its last job has yet to
// finish.
inline constexpr Duration kQueueAfterLastList = std::chrono::hours(1);

// Each returns the most that the write can add, or nothing if it may not use the reserve.
std::optional<std::uint64_t> reserve_needed(const CommandSpec& spec, Args args);
std::optional<std::uint64_t> reserve_needed(const Command& command);
// For the encoded commands of a transaction.
std::optional<std::uint64_t> reserve_needed_by_transaction(ByteView commands);

// Sidekiq removes a due job from a sorted set, and then pushes it with another command. That push
// may use the reserve too, even without a list, because a refusal would lose the job.
bool is_push(const CommandSpec& spec);
// A script counts if its only key is a sorted set. `table` is null while its partition is locked.
bool may_take_due_job(const Command& write, const kv::Table* table);

}  // namespace kvorum::node
