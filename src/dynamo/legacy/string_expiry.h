// For the strings and counters that releases 0.4.0 to 0.6.0 stored in keyspaces with
// conflict=merge. Their entries have no lifetime (merge/lifetimes.h).
#pragma once

#include <optional>

#include "dynamo/merge/expiry.h"

namespace kvorum::dynamo {

// Before lifetimes, a string had the expiry time of its key, like a collection. This is the
// deadline of such a string after one of its entries has survived that time.
std::optional<WallMs> surviving_string_deadline(const Entries& string, const Expiry& expiry);

}  // namespace kvorum::dynamo
