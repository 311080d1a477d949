// CONFIG: reports a node's settings, and changes the few that can change while it runs.
#pragma once

#include "model/reply.h"
#include "node/cluster/metadata.h"
#include "node/commands/arguments.h"
#include "node/runtime.h"
#include "node/session/sessions.h"
#include "node/stats/statistics.h"

namespace kvorum::node {

class ConfigCommand {
 public:
  ConfigCommand(Runtime& runtime, Sessions& sessions, const Metadata& metadata,
                Statistics& statistics)
      : runtime_(runtime), sessions_(sessions), metadata_(metadata), statistics_(statistics) {}

  void run(Args args, ReplyWriter& reply);

 private:
  Runtime& runtime_;
  Sessions& sessions_;
  const Metadata& metadata_;
  Statistics& statistics_;
};

}  // namespace kvorum::node
