#pragma once

#include "base/bytes.h"

namespace kvorum {

// The client name of kvorum's own tools, which do not find their node through Sentinel.
inline constexpr ByteView kToolClientName = "kvorum";

// Unlike CLIENT SETNAME, HELLO needs no permission.
inline constexpr ByteView kToolHello[] = {"HELLO", "2", "SETNAME", kToolClientName};

}  // namespace kvorum
