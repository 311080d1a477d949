// What to do in place of commands that Redis has and kvorum has not.
#pragma once

#include "base/bytes.h"

namespace kvorum::node {

// Behind "unknown command 'CLUSTER': "; empty for all other names.
ByteView instead_of(ByteView command);

}  // namespace kvorum::node
