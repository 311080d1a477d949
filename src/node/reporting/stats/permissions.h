// INFO permissions: which of the console's actions and keyspaces a user may use.
#pragma once

#include "access/rules.h"
#include "health/info.h"
#include "node/base/auth/module.h"

namespace kvorum::node {

// It judges as ACL DRYRUN does, and logs nothing. Key patterns are not considered.
status::Info report_permissions(const access::User& user, const AuthModule& auth);

}  // namespace kvorum::node
