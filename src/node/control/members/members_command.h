// KV.MEMBERS (docs/operating/membership.md).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "health/node_status.h"
#include "node/base/cluster/module.h"
#include "node/base/output.h"
#include "node/base/session/handlers.h"
#include "node/control/members/observer.h"

namespace kvorum::node {

class MembersCommand {
 public:
  MembersCommand(ClusterModule& cluster, const ClusterObserver& observer)
      : cluster_(cluster), observer_(observer) {}

  // Null for the subcommands that reply() answers.
  Result<RequestPtr> make_request(Args args);
  void reply(Args args, ReplyWriter& reply) const;
  // Adds the members that are joining or leaving, the keyspaces that are being moved, and the
  // notes on healing.
  void fill_status(status::NodeStatus& result) const;

  void on_probed(ConnId conn, const std::string& failure);
  void drain(Output& out);

 private:
  class ProbeRequest;

  void list(ReplyWriter& reply) const;
  void list_addresses(ReplyWriter& reply) const;

  ClusterModule& cluster_;
  const ClusterObserver& observer_;
  std::vector<Probe> outgoing_;
  std::map<ConnId, std::optional<std::string>> probes_;  // the failure, or empty, once it is known
};

}  // namespace kvorum::node
