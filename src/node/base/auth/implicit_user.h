// The user of a connection that has not authenticated.
#pragma once

#include "access/users.h"
#include "base/error.h"
#include "node/base/options.h"

namespace kvorum::node {

// Null: the connection may run no command.
const access::User* implicit_user(Door door, const access::Users& users, const Options& options);

// Why there is none.
Error no_implicit_user(Door door, const access::Users& users, const Options& options);

}  // namespace kvorum::node
