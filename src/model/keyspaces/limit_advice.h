// How errors tell a client to raise a limit.
#pragma once

#include <string>

#include "base/bytes.h"

namespace kvorum {

// The end of an error message. Log entries produce it too, so it cannot change.
inline std::string raise_advice(ByteView setting) {
  return ". To raise the limit, use CONFIG SET " + std::string(setting);
}

}  // namespace kvorum
