// Builds the parts of cluster/.
#pragma once

#include "node/base/cluster/bootstrap.h"
#include "node/base/cluster/bootstrap_settings.h"
#include "node/base/cluster/clock.h"
#include "node/base/cluster/faults.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_change.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/peer_health.h"
#include "node/base/cluster/queries.h"
#include "node/base/cluster/query_router.h"
#include "node/base/cluster/quorum_health.h"
#include "node/base/cluster/registration.h"
#include "node/base/cluster/settings.h"
#include "node/base/cluster/value_limit.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

inline constexpr FeatureVersion kBootstrapTokensSince(22);

struct ClusterModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Handlers& handlers;
    MetadataGroup& meta;
  };

  explicit ClusterModule(const Deps& deps);
  ClusterModule(const ClusterModule&) = delete;  // its parts refer to one another

  // What session tokens carry. It includes the bootstrap id, because clusters can share a cluster
  // id, as two restores of one backup do.
  ClusterId token_id() const;
  // Tokens of older cluster versions stay valid. A node that has met no cluster yet accepts all.
  bool accepts_token(ClusterId id) const;

  Membership membership;
  PeerHealth peer_health;
  Metadata metadata;
  ClusterClock clock;
  Bootstrap bootstrap;
  QuorumHealth health;
  VersionGate version;
  Registration registration;
  BootstrapSettings bootstrap_settings;
  Queries queries;
  QueryRouter query_router;
  Faults faults;
  MetadataChange::Deps changes;
  Settings settings;
  ValueLimit value_limit;
  Keyspaces keyspaces;
};

}  // namespace kvorum::node
