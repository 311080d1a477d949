// SHA-1 (FIPS 180-4), by which clients name scripts. Not for secrets.
#pragma once

#include "base/bytes.h"

namespace kvorum {

// 40 lower-case hex digits. May suspend the calling fiber if `text` is longer than 1 MiB.
Bytes sha1_hex(ByteView text);

}  // namespace kvorum
