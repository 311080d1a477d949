// Combines two user lists when a node cannot tell which of them is in force.
#pragma once

#include <cstddef>

#include "access/users.h"

namespace kvorum::access {

// Limit on the selectors of a user whose rules differ between the lists. The rest are dropped.
inline constexpr std::size_t kMaxCommonSelectors = 64;

// Never allows a login or a command that one of the lists refuses. It may allow less than both do:
// a key pattern is kept only if the other list has the same pattern or `*`. The result is meant for
// permission checks; to_text() does not describe its commands. Levels are those of `a`.
Users intersect(const Users& a, const Users& b);

}  // namespace kvorum::access
