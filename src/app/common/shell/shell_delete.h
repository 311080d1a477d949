// The shell's `delete` in a leaderless keyspace. A plain DEL replaces only the versions that its
// coordinator has, so the shell first asks all replicas for theirs.
#pragma once

#include <functional>
#include <vector>

#include "app/common/shell/shell_words.h"
#include "wire/reply_parser.h"

namespace kvorum::app {

using SendRequest = std::function<Result<wire::Reply>(const std::vector<Bytes>&)>;

// Writes a tombstone that covers every version on the reachable replicas. The reply is an error, or
// as that of DEL: 1 if any of them had the key at `now`, and otherwise 0.
Result<wire::Reply> delete_on_all_replicas(const Plan& plan, WallMs now, const SendRequest& send);

}  // namespace kvorum::app
