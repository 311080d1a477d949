#include "node/stats/script_commands.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/fiber.h"
#include "model/partitions.h"
#include "model/status/status_reply.h"
#include "node/dispatch/replica_waits.h"

namespace kvorum::node {

bool ScriptNodeCommands::names_keyspace_of(PartitionId partition, ByteView keyspace) const {
  const auto* const named = metadata_.keyspaces().find(keyspace);
  if (named == nullptr) {
    return false;
  }
  const auto partitions = partitions_of(*named);
  return std::find(partitions.begin(), partitions.end(), partition) != partitions.end();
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
    terms ? reply.integer(static_cast<std::int64_t>(metadata_.voters().size() / 2))
          : reply.error(terms.error());
  } else if (names_keyspace_of(partition, args[1])) {  // SELECT
    reply.status("OK");
  } else {
    refuse(reply, "a script is limited to one keyspace: send SELECT before it");
  }
}

}  // namespace kvorum::node
