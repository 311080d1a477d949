#include "node/dispatch/busy_scripts.h"

#include <chrono>

namespace kvorum::node {

Result<void> BusyScripts::admit(const Session& session, const CommandSpec& row) const {
  const bool is_exec = row.handler == Handler::kExec && session.transaction.is_open();
  const bool is_affected = is_exec || row.handler == Handler::kPing ||
                           (row.handler == Handler::kData && !row.name.ends_with("|kill"));
  const auto is_busy = [this](Partition& partition) {
    const auto running = partition.worker().killable_script_time();
    return running && *running / 1ms >= threshold_ms_;
  };
  // A command that is pipelined behind others, perhaps behind the script, waits for them.
  if (!is_affected || !session.queue.empty() || !partitions_.ready().any(is_busy)) {
    return {};
  }
  const Error busy{ErrorCode::kBusy,
                   "a script has exceeded busy-reply-threshold; wait, or use SCRIPT KILL"};
  if (is_exec) {
    return fail(ErrorCode::kExecAbort, "Transaction discarded because of: {}", to_string(busy));
  }
  return tl::unexpected(busy);
}

}  // namespace kvorum::node
