// The replies to SENTINEL, and to INFO on the Sentinel port.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/reporting/sentinel/client_view.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/sentinel/primary.h"

namespace kvorum::node {

class SentinelCommand {
 public:
  SentinelCommand(Runtime& runtime, const ClusterModule& cluster, const NodeMonitor& monitor,
                  Primary& primary)
      : runtime_(runtime), cluster_(cluster), monitor_(monitor), primary_(primary) {}

  ClientView view_from(ByteView local_address) const {
    return {cluster_.membership, monitor_, local_address};
  }
  // Whether the reply depends on a confirmed primary.
  bool needs_primary(Args args) const;
  void on_lookup(Args args);
  // Whether each primary that the reply waits for has answered that probe.
  bool can_reply(Args args, std::uint64_t round) const;
  void run(const ClientView& view, Args args, std::optional<std::uint64_t> round,
           ReplyWriter& reply);
  std::string info(const ClientView& view, Args sections) const;

 private:
  using Fields = std::vector<std::pair<ByteView, std::string>>;

  bool is_listed(ByteView name, std::uint64_t round) const;
  // The subcommands that take the master's name.
  void run_named(const ClientView& view, ByteView subcommand, ByteView name, bool confirmed,
                 ReplyWriter& reply);
  Error no_primary() const;
  std::size_t quorum() const { return cluster_.metadata.voters().size() / 2 + 1; }
  Fields instance(NodeId node, std::string name, std::string host, std::uint16_t port,
                  std::string flags) const;
  Fields master(const ClientView& view, ByteView name) const;
  std::vector<Fields> replicas(const ClientView& view, ByteView name,
                               const char* healthy_flags) const;
  std::vector<Fields> other_sentinels(const ClientView& view) const;
  static void write(const Fields& fields, ReplyWriter& reply);
  static void write_all(const std::vector<Fields>& instances, ReplyWriter& reply);

  Runtime& runtime_;
  const ClusterModule& cluster_;
  const NodeMonitor& monitor_;
  Primary& primary_;
};

}  // namespace kvorum::node
