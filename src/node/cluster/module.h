// Builds the parts of cluster/.
#pragma once

#include "node/cluster/bootstrap.h"
#include "node/cluster/bootstrap_settings.h"
#include "node/cluster/clock.h"
#include "node/cluster/faults.h"
#include "node/cluster/keyspaces.h"
#include "node/cluster/membership.h"
#include "node/cluster/metadata.h"
#include "node/cluster/metadata_change.h"
#include "node/cluster/metadata_group.h"
#include "node/cluster/peer_health.h"
#include "node/cluster/queries.h"
#include "node/cluster/query_router.h"
#include "node/cluster/quorum_health.h"
#include "node/cluster/registration.h"
#include "node/cluster/settings.h"
#include "node/cluster/value_limit.h"
#include "node/cluster/version_gate.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/sessions.h"

namespace kvorum::node {

struct ClusterModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Handlers& handlers;
    MetadataGroup& meta;
  };

  explicit ClusterModule(const Deps& deps);
  ClusterModule(const ClusterModule&) = delete;  // its parts refer to one another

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
