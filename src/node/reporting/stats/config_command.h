// CONFIG GET and SET, over the table of node/base/cluster/settings.h.
#pragma once

#include <utility>
#include <vector>

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/cluster/settings.h"

namespace kvorum::node {

class ConfigCommand {
 public:
  explicit ConfigCommand(const Settings& settings) : settings_(settings) {}

  void run(Args args, bool on_cluster_port, ReplyWriter& reply) const;
  // For a CONFIG SET that names a cluster-wide setting. Null leaves the command to run().
  Result<RequestPtr> make_request(Args args) const;

 private:
  struct Changes {
    Settings::Values cluster;
    std::vector<std::pair<const Settings::Definition*, Bytes>> node;
  };

  // Checks all pairs of name and value.
  Result<Changes> parse(Args pairs) const;

  const Settings& settings_;
};

}  // namespace kvorum::node
