// A request to reset the user `default`, which `kvorum recover --reset-password` leaves in a data
// directory. The node enforces it from its next start, and stores it in group 0 once that has a
// leader. So it also works while a majority is lost.
#pragma once

#include "access/users.h"
#include "base/error.h"
#include "store/store.h"

namespace kvorum::node {

// The hash of the new password; empty: no reset is pending.
Result<Bytes> read_password_reset(const store::Store& store);
store::Operation put_password_reset(ByteView hash);

// The same users, but `default` is on, has only that password and may do everything.
access::Users with_password_reset(const access::Catalog& catalog, access::Users users,
                                  ByteView hash);

}  // namespace kvorum::node
