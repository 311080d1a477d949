#include "node/reporting/stats/script_commands.h"

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/fiber.h"
#include "health/status_reply.h"
#include "node/dispatch/replica_waits.h"

namespace kvorum::node {

bool ScriptNodeCommands::names_keyspace_of(PartitionId partition, ByteView keyspace) const {
  const auto* const named = metadata_.keyspaces().find(keyspace);
  return named != nullptr && named->has(partition);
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
  if (!monitor_.wants_script_calls()) {
    return;
  }
  const Fiber::NoYield no_yield;
  monitor_.publish_script_call(partition, args);
}

void ScriptNodeCommands::run(PartitionId partition, Args args, ReplyWriter& reply) const {
  const Fiber::NoYield no_yield;  // these read state that other work changes
  const auto* keyspace = metadata_.keyspace_of(partition);
  if (same_word(args[0], "INFO")) {
    write_report(
        reply, {info_.collect(args.subspan(1), keyspace != nullptr ? keyspace->id : KeyspaceId())});
  } else if (same_word(args[0], "LASTSAVE")) {
    reply.integer(saves_.last_save());
  } else if (same_word(args[0], "CLUSTER")) {  // KEYSLOT
    reply.integer(slot_of(args[2]).value());
  } else if (same_word(args[0], "WAIT")) {
    // It does not wait. Every acknowledged write is on at least so many other nodes.
    const auto terms = parse_wait(args);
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
