// The votes in placed partitions, which the column `role` of `kvorum members` does not cover.
#pragma once

#include <string>

#include "app/members/admin.h"

namespace kvorum::app {

// One line for each learner that is a voter of a placed partition. `topology` is the reply of
// INFO topology.
std::string describe_placed_votes(const MemberTable& table, ByteView topology);

}  // namespace kvorum::app
