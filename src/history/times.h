// Times as `kvorum backup` reads and prints them.
#pragma once

#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

namespace kvorum::history {

// Takes a date, a time of day or both, as in "2027-01-10 14:02:30.25" or "2:02pm", and optionally
// "Z", "UTC" or an offset. The defaults are the local time zone, and the date at `now`. Digits
// below a millisecond are dropped. Errors are kConfig.
Result<WallMs> parse_time(ByteView text, WallMs now);

// "2027-01-10T14:02:30.250Z"
std::string time_text(WallMs time);

}  // namespace kvorum::history
