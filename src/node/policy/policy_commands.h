// Binds KV.POLICY and KV.KEYSPACE ALTER.
#pragma once

#include "model/reply.h"
#include "node/auth/user_store.h"
#include "node/cluster/module.h"
#include "node/commands/arguments.h"
#include "node/policy/policy_change.h"
#include "node/session/handlers.h"
#include "node/session/session.h"

namespace kvorum::node {

class PolicyCommands {
 public:
  PolicyCommands(Handlers& handlers, ClusterModule& cluster, const UserStore& users);
  PolicyCommands(const PolicyCommands&) = delete;  // the handlers refer to it

  // The keyspace table has changed, which may have ended a transition.
  void wake_waiting() const;

 private:
  // Null for LIST.
  Result<RequestPtr> make_request(Args args) const;
  RequestPtr make_change(PolicyChange::Action action, Args args) const;
  void list(const Session& session, Args args, ReplyWriter& reply) const;

  const ClusterModule& cluster_;
  const UserStore& users_;
};

}  // namespace kvorum::node
