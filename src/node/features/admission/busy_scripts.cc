#include "node/features/admission/busy_scripts.h"

#include <fmt/format.h>

#include <chrono>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

Result<void> BusyScripts::admit(const Session& session, const CommandSpec& row) const {
  const bool is_exec = row.handler == Handler::kExec && session.transaction.is_open();
  const bool is_affected =
      is_exec || row.handler == Handler::kPing || row.handler == Handler::kData;
  const auto* const keyspace = keyspaces_.of(session);
  // A command that is pipelined behind others, perhaps behind the script, waits for them.
  if (!is_affected || keyspace == nullptr || !session.queue.empty()) {
    return {};
  }
  const auto runs = [&](bool function) {
    if (session.door != Door::kCluster && remote_.find(session.keyspace, function, threshold_ms_)) {
      return true;
    }
    return partitions_.ready().any([&](Partition& partition) {
      const auto time = partition.worker().killable_script_time();
      return time && *time / 1ms >= threshold_ms_ && keyspace->has(partition.id()) &&
             (partition.worker().running_function() != nullptr) == function;
    });
  };
  const bool runs_function = runs(true);
  const bool runs_script = runs(false);
  const bool is_allowed =
      (runs_script && row.name == "script|kill") ||
      (runs_function && (row.name == "function|kill" || row.name == "function|stats"));
  if (is_allowed || (!runs_function && !runs_script)) {
    return {};
  }
  const Error busy{ErrorCode::kBusy,
                   fmt::format("a script has exceeded busy-reply-threshold; wait, or use {} KILL",
                               runs_script ? "SCRIPT" : "FUNCTION")};
  if (is_exec) {
    return fail(ErrorCode::kExecAbort, "Transaction discarded because of: {}", to_string(busy));
  }
  return std::unexpected(busy);
}

}  // namespace kvorum::node
