// Binds KV.POLICY and KV.KEYSPACE ALTER.
#pragma once

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/module.h"
#include "node/base/session/handlers.h"
#include "node/base/session/session.h"
#include "node/features/policy/policy_change.h"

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
