// Leadership transfer on request. KV.LEAD moves a keyspace's leaders to the node that the client
// uses. A follower asks by itself when voters that it reaches cannot reach the leader.
#pragma once

#include <cstdint>

#include "model/cluster/query.h"
#include "model/command.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/peer_request.h"
#include "node/base/cluster/queries.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/integrity/quarantine.h"
#include "node/replication/ordered/leadership/leader_balancer.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Leadership {
 public:
  struct Deps {
    Runtime& runtime;
    Membership& membership;
    const Metadata& metadata;
    Queries& queries;
    const Keyspaces& keyspaces;
    Partitions& partitions;
    const Quarantine& quarantine;
    LeaderBalancer& balancer;
    const GroupDirectory& groups;
  };

  explicit Leadership(const Deps& deps) : deps_(deps) {}

  // Asks the leaders of the session's keyspace to transfer to this node.
  Result<void> request_keyspace(const Session& session);
  // This node hears the leader and some others do not.
  void on_leader_unreachable(PartitionId id);
  // Returns how many of the requested partitions this node leads.
  std::int64_t transfer(const Query& query);
  // Before an orderly stop.
  void transfer_all();
  bool leads_others() const;

 private:
  // The replicas that KV.LEAD applies to.
  Result<PartitionScope> candidates(const Keyspace& keyspace) const;

  Deps deps_;
};

class LeadRequest final : public PeerRequest {
 public:
  LeadRequest(Sessions& sessions, Queries& queries, Leadership& leadership)
      : PeerRequest(queries), sessions_(sessions), leadership_(leadership) {}
  Result<void> start(Session& session, const Command&) override {
    return leadership_.request_keyspace(session);
  }
  void reply(Session& session) override;

 private:
  Sessions& sessions_;
  Leadership& leadership_;
};

}  // namespace kvorum::node
