// kvorum members can-stop
#pragma once

#include "app/common/address_flags.h"
#include "app/common/verbs.h"

namespace kvorum::app {

// `address` belongs to `members`, and must live as long.
CLI::App* add_can_stop(CLI::App& members, ClusterAddress& address, int& exit_code);

}  // namespace kvorum::app
