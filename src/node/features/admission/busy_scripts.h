// busy-reply-threshold: refuses commands with -BUSY while a long script runs in the connection's
// keyspace, as Redis does. It is off by default, and then the commands wait.
#pragma once

#include <cstdint>

#include "base/error.h"
#include "commands/command_table.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/session/session.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/scripts/running.h"

namespace kvorum::node {

class BusyScripts {
 public:
  BusyScripts(const Partitions& partitions, const RunningScripts& remote,
              const Keyspaces& keyspaces)
      : partitions_(partitions), remote_(remote), keyspaces_(keyspaces) {}

  std::int64_t& threshold_ms() { return threshold_ms_; }  // 0: off
  bool is_on() const { return threshold_ms_ > 0; }
  // `row` is that of the subcommand, if the command is SCRIPT or FUNCTION.
  Result<void> admit(const Session& session, const CommandSpec& row) const;

 private:
  const Partitions& partitions_;
  const RunningScripts& remote_;
  const Keyspaces& keyspaces_;
  std::int64_t threshold_ms_ = 0;
};

}  // namespace kvorum::node
