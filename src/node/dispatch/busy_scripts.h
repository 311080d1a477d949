// busy-reply-threshold: refuses commands with -BUSY while this node runs a long script, as Redis
// does. It is off by default, and then the commands wait.
#pragma once

#include <cstdint>

#include "base/error.h"
#include "node/commands/command_table.h"
#include "node/ordered/partitions.h"
#include "node/session/session.h"

namespace kvorum::node {

class BusyScripts {
 public:
  explicit BusyScripts(const Partitions& partitions) : partitions_(partitions) {}

  std::int64_t& threshold_ms() { return threshold_ms_; }  // 0: off
  bool is_on() const { return threshold_ms_ > 0; }
  // `row` is that of the subcommand, if the command is SCRIPT or FUNCTION.
  Result<void> admit(const Session& session, const CommandSpec& row) const;

 private:
  const Partitions& partitions_;
  std::int64_t threshold_ms_ = 0;
};

}  // namespace kvorum::node
