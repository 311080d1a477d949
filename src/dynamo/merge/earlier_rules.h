// The rules of earlier releases. They apply to the entries that those wrote, and to all writes
// until the cluster version has risen.
#pragma once

#include <optional>

#include "dynamo/merge/expiry.h"

namespace kvorum::dynamo {

// Before cluster version 8: expiry_after() without horizons.
std::optional<Expiry> version7_expiry_after(const std::optional<Expiry>& before,
                                            const ExpiryChange& change);

// Before lifetimes, a string had the expiry time of its key, like a collection. This is the
// deadline of such a string after one of its entries has survived that time.
std::optional<WallMs> surviving_string_deadline(const Entries& string, const Expiry& expiry);

}  // namespace kvorum::dynamo
