// KV.MEMBERS (docs/membership.md).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/cluster/module.h"
#include "node/members/observer.h"
#include "node/output.h"
#include "node/session/handlers.h"

namespace kvorum::node {

class MembersCommand {
 public:
  MembersCommand(ClusterModule& cluster, const ClusterObserver& observer)
      : cluster_(cluster), observer_(observer) {}

  // Null for the subcommands that reply() answers.
  Result<RequestPtr> make_request(Args args);
  void reply(Args args, ReplyWriter& reply) const;
  // For KV.STATUS: a line for each member that joins or leaves, and each keyspace that moves.
  std::string status_lines() const;

  void on_probed(ConnId conn, const std::string& failure);
  void drain(Output& out);

 private:
  class ProbeRequest;

  void list(ReplyWriter& reply) const;

  ClusterModule& cluster_;
  const ClusterObserver& observer_;
  std::vector<Probe> outgoing_;
  std::map<ConnId, std::optional<std::string>> probes_;  // the failure, or empty, once it is known
};

}  // namespace kvorum::node
