// The levels from which a request takes the count that its own level does not name.
#pragma once

#include "model/keyspaces/keyspace.h"
#include "model/levels/provided_level.h"
#include "node/base/session/session.h"

namespace kvorum::node {

// `asked` names one count, and `policy` is that of the key's prefix, if it has one.
inline LevelSources level_sources(const Session& session, const PrefixPolicy* policy,
                                  const Level& asked) {
  const auto& connection = asked.w == 0 ? session.write_level : session.read_level;
  const auto* const user = session.login.user;
  return {connection ? &*connection : nullptr, policy != nullptr ? &policy->level : nullptr,
          user != nullptr && user->level ? &*user->level : nullptr};
}

}  // namespace kvorum::node
