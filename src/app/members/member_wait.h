// kvorum members wait
#pragma once

#include <thread>

#include "app/common/admin/admin.h"

namespace kvorum::app {

// Returns when no change is in progress, and every running member has its data and its vote. Fails
// if a split is cancelled meanwhile, or if `node` stays down. Other members that stay down cause a
// warning.
Result<MemberTable> wait_until_ready(Admin& admin, NodeId node);

// Ends the process with kFailed unless the result is destroyed within `timeout`. It is a thread so
// that the limit also holds while a call waits for a frozen node or for DNS. Zero is no limit.
[[nodiscard]] std::jthread limit_wait(Duration timeout);

}  // namespace kvorum::app
