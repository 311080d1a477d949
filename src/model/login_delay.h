// Shared by the node, which delays logins, and the tools, which wait for them.
#pragma once

#include "base/time.h"

namespace kvorum {

// The longest that a node delays its reply to a login after repeated wrong passwords.
inline constexpr Duration kMaxLoginDelay = 3s;

}  // namespace kvorum
