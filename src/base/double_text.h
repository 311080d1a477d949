// How Redis 7.2 converts a floating-point number to a string.
#pragma once

#include "base/bytes.h"

namespace kvorum {

// The fewest digits that parse back to `number`. Integers up to 2^62 have no exponent.
Bytes format_number(double number);
// The same for a score or another double in a reply, where zero has a sign and NaN has none.
Bytes format_double_reply(double number);

}  // namespace kvorum
