// CONFIG: reports a node's settings, and changes the few that can change while it runs.
#pragma once

#include "model/reply.h"
#include "node/cluster/metadata.h"
#include "node/cluster/settings.h"
#include "node/commands/arguments.h"
#include "node/options.h"
#include "node/session/sessions.h"
#include "node/stats/statistics.h"

namespace kvorum::node {

class ConfigCommand {
 public:
  // The settings of this node that other modules own.
  struct NodeSettings {
    std::int64_t& busy_threshold_ms;
    std::int64_t& max_tracked_keys;
    const Options& options;
  };

  ConfigCommand(Sessions& sessions, const Metadata& metadata, Statistics& statistics,
                const ClusterSettings& cluster_settings, NodeSettings node_settings)
      : sessions_(sessions),
        metadata_(metadata),
        statistics_(statistics),
        cluster_settings_(cluster_settings),
        node_settings_(node_settings) {}

  void run(Args args, ReplyWriter& reply);
  // For a CONFIG SET that names a cluster-wide setting. Null leaves the command to run().
  Result<RequestPtr> make_request(Args args);

  struct Setting;

 private:
  std::vector<Setting> settings();

  Sessions& sessions_;
  const Metadata& metadata_;
  Statistics& statistics_;
  const ClusterSettings& cluster_settings_;
  NodeSettings node_settings_;
};

}  // namespace kvorum::node
