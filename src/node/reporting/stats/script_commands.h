// The node commands that scripts may call. The node that runs the script answers them, which is the
// leader unless the script is read-only.
#pragma once

#include "kv/base/node_host.h"
#include "node/base/cluster/metadata.h"
#include "node/dispatch/command_monitor.h"
#include "node/reporting/stats/command_stats.h"
#include "node/reporting/stats/info.h"
#include "node/reporting/stats/saves.h"

namespace kvorum::node {

class ScriptNodeCommands final : public kv::NodeHost {
 public:
  ScriptNodeCommands(const Metadata& metadata, const Info& info, const Saves& saves,
                     CommandStats& stats, CommandMonitor& monitor)
      : metadata_(metadata), info_(info), saves_(saves), stats_(stats), monitor_(monitor) {}

  bool names_keyspace_of(PartitionId partition, ByteView keyspace) const override;
  void run(PartitionId partition, Args args, ReplyWriter& reply) const override;
  void on_call(PartitionId partition, Args args, CallResult result) const override;

 private:
  const Metadata& metadata_;
  const Info& info_;
  const Saves& saves_;
  CommandStats& stats_;
  CommandMonitor& monitor_;
};

}  // namespace kvorum::node
