#include "node/stats/script_commands.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/fiber.h"
#include "model/partitions.h"
#include "model/status/status_reply.h"
#include "node/dispatch/replica_waits.h"

namespace kvorum::node {
namespace {

bool has_partition(const Keyspace& keyspace, PartitionId partition) {
  const auto partitions = partitions_of(keyspace);
  return std::find(partitions.begin(), partitions.end(), partition) != partitions.end();
}

}  // namespace

bool ScriptNodeCommands::names_keyspace_of(PartitionId partition, ByteView keyspace) const {
  const auto* const named = metadata_.keyspaces().find(keyspace);
  return named != nullptr && has_partition(*named, partition);
}

void ScriptNodeCommands::on_call(PartitionId partition, Args args, CallResult result) const {
  const auto* const spec = find_command(args[0]);
  if (spec == nullptr) {
    return;
  }
  const auto& row = row_of(*spec, args);
  if (result == CallResult::kRejected) {
    stats_.on_rejected(row);
    return;
  }
  stats_.on_script_call(row, result == CallResult::kFailed);
  if (!feed_.has_subscribers()) {
    return;
  }
  const Fiber::NoYield no_yield;
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (has_partition(keyspace, partition)) {
      feed_.publish_script_call(keyspace.id, args);
    }
  }
}

void ScriptNodeCommands::run(PartitionId partition, Args args, ReplyWriter& reply) const {
  const Fiber::NoYield no_yield;  // these read state that other work changes
  if (same_word(args[0], "INFO")) {
    reply.report({info_.collect(args.subspan(1))});
  } else if (same_word(args[0], "LASTSAVE")) {
    reply.integer(saves_.last_save());
  } else if (same_word(args[0], "WAIT")) {
    // It does not wait. Every acknowledged write is on at least so many other nodes.
    const auto terms = parse_wait(args);
    const auto* keyspace = metadata_.keyspace_of(partition);
    const auto voters =
        keyspace != nullptr ? metadata_.voters_of(*keyspace) : metadata_.voters().size();
    terms ? reply.integer(static_cast<std::int64_t>(voters / 2)) : reply.error(terms.error());
  } else if (names_keyspace_of(partition, args[1])) {  // SELECT
    reply.status("OK");
  } else {
    refuse(reply, "a script is limited to one keyspace: send SELECT before it");
  }
}

}  // namespace kvorum::node
