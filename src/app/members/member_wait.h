// kvorum members wait
#pragma once

#include "app/members/admin.h"

namespace kvorum::app {

// Returns when no change is in progress, and every running member has its data and its vote. Fails
// if `node` stays down; other members that stay down cause a warning.
Result<MemberTable> wait_until_ready(Admin& admin, NodeId node);

}  // namespace kvorum::app
