// What a session has seen of leaderless keyspaces, and the token that carries it to other nodes.
#pragma once

#include <string>

#include "dynamo/records/version.h"
#include "dynamo/requests/token.h"
#include "model/reply.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {

class SessionTokens {
 public:
  SessionTokens(Runtime& runtime, ClusterModule& cluster, Leaderless& leaderless)
      : runtime_(runtime),
        cluster_(cluster),
        membership_(cluster.membership),
        clock_(cluster.clock),
        keyspaces_(cluster.keyspaces),
        version_(cluster.version),
        leaderless_(leaderless) {}

  // The time by which the session's reads judge expiry.
  WallMs time_of(const Session& session, const Terms& terms) const;
  // Adds a read to the token; in a causal keyspace also all that its writers had seen. A
  // mergeable record depends on all of its writes, so its whole context is added.
  void on_read(Session& session, const Terms& terms, const dynamo::Row& row, WallMs now) const;
  void on_write(Session& session, const dynamo::Row& row, WallMs now) const;

  std::string format(const Session& session) const;
  static bool is_token(ByteView text);
  Result<dynamo::Token> parse(ByteView whole) const;
  // Writes the session's last receipt, with context and token if it has them.
  void reply_receipt(const Session& session, ReplyWriter& reply) const;

 private:
  void note_start(dynamo::Token& token, WallMs now) const;

  Runtime& runtime_;
  const ClusterModule& cluster_;
  Membership& membership_;
  ClusterClock& clock_;
  const Keyspaces& keyspaces_;
  const VersionGate& version_;
  Leaderless& leaderless_;
};

}  // namespace kvorum::node
