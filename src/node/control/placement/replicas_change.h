// KV.KEYSPACE ALTER name replicas=n. It replies once the placement is stored; MemberController
// carries it out.
#pragma once

#include "node/base/cluster/metadata_change.h"
#include "node/base/cluster/module.h"
#include "node/control/members/observer.h"

namespace kvorum::node {

class ReplicasChange final : public MetadataChange {
 public:
  static Result<RequestPtr> make(const ClusterModule& cluster, const ClusterObserver& observer,
                                 Args args);
  ReplicasChange(const ClusterModule& cluster, const ClusterObserver& observer, ByteView keyspace,
                 std::size_t replicas)
      : MetadataChange(cluster.changes, kKeyspacesRowKey, {}),
        observer_(observer),
        keyspace_(keyspace),
        replicas_(replicas) {}

  Result<void> start(Session& session, const Command&) override;
  void reply(Session& session) override;

 private:
  Result<void> check_supported(const Keyspace& keyspace) const;

  const ClusterObserver& observer_;
  Bytes keyspace_;
  std::size_t replicas_;
  std::string warning_;
};

}  // namespace kvorum::node
