// How Redis 7.2 converts a Lua number to a string.
#pragma once

#include "base/bytes.h"

namespace kvorum::script {

// The fewest digits that parse back to `number`. Integers up to 2^62 have no exponent.
Bytes format_number(double number);

}  // namespace kvorum::script
