// Builds the parts of auth/.
#pragma once

#include "node/base/auth/acl_command.h"
#include "node/base/auth/authorizer.h"
#include "node/base/auth/denial_log.h"
#include "node/base/auth/logins.h"
#include "node/base/auth/peer_access.h"
#include "node/base/auth/quotas.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"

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
