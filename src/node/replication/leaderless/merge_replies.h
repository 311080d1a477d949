// Replies in keyspaces with conflict=merge, beyond those that the interpreter makes.
#pragma once

#include <cstddef>

#include "dynamo/core.h"
#include "dynamo/records/table.h"
#include "model/command.h"
#include "model/reply.h"
#include "node/replication/leaderless/core_requests.h"

namespace kvorum::node {

// To a command with one key, from the result of this node's own replica.
void reply_merged(const Command& command, const dynamo::Result& result, ReplyWriter& reply);
// To a request that is done for all its keys.
void reply_merged(const Command& command, const CoreRequests::Progress& request,
                  std::size_t memory_limit, ReplyWriter& reply);

// The counterpart of reply_siblings(): [[value, version, deadline ms or -1, "live" or "deleted"]].
// With `details`, the version vector, the type and the first entries follow. An entry is [type,
// element, version, kind, text]. The key must be there, and not be cold.
// Returns the record's size.
std::size_t reply_merge_record(const dynamo::Table& table, ByteView key, bool details,
                               ClockOffset offset, ReplyWriter& reply);

}  // namespace kvorum::node
