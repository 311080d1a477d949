// What `kvorum recover` shows before it asks.
#pragma once

#include <string>
#include <vector>

#include "node/control/members/replica_choice.h"

namespace kvorum::app {

// What each survivor has, and what may be lost.
std::string describe_recovery(const std::vector<node::Survey>& surveys,
                              const node::ReplicaChoice& choice);

}  // namespace kvorum::app
