// kvorum cli --random: a client that makes up its requests.
#pragma once

#include "app/common/shell/cli_session.h"

namespace kvorum::app {

// Prints each request with its reply, and returns the exit code.
int run_random_requests(CliSession& session);

}  // namespace kvorum::app
