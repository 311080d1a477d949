// Builds the parts of auth/.
#pragma once

#include "node/auth/acl_command.h"
#include "node/auth/authorizer.h"
#include "node/auth/denial_log.h"
#include "node/auth/logins.h"
#include "node/auth/peer_access.h"
#include "node/auth/quotas.h"
#include "node/auth/user_store.h"
#include "node/cluster/metadata_group.h"
#include "node/cluster/module.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/pipeline.h"
#include "node/session/sessions.h"

namespace kvorum::node {

struct AuthModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Handlers& handlers;
    MetadataGroup& meta;
    ClusterModule& cluster;
  };

  explicit AuthModule(const Deps& deps);
  AuthModule(const AuthModule&) = delete;  // its parts refer to one another

  // For the log at the start, and for KV.STATUS.
  std::vector<std::string> warnings() const;

  UserStore users;
  PeerAccess peers;
  Quotas quotas;
  DenialLog denials;
  Logins logins;
  Authorizer authorizer;
  AclCommand acl;
};

}  // namespace kvorum::node
