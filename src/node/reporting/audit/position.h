// Decides which requests have a position that an audit may compare (docs/internals/audit.md).
#pragma once

#include <optional>

#include "model/audit_record.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/replication/leaderless/followed_keys.h"

namespace kvorum::node {

// For a command that names no key: whether it reads or changes keys all the same.
bool reaches_unnamed_keys(const Command& command);

// Why a request that has just been routed will have no position, if that is known already.
std::optional<Unchecked> foresee_unchecked(const Keyspace& keyspace, const Command& command,
                                           const Request& request);

// Right after the reply of any other request: completes the record, or returns why it cannot.
// `of_key` is the partition of the record's key.
std::optional<Unchecked> fill_position(const Session& session, const Request& request,
                                       PartitionId of_key, AuditRequest& record);

// The same for one key of a leaderless request that has followed its keys.
std::optional<Unchecked> fill_version(const Receipt& receipt, FollowedKey& key,
                                      AuditRequest& record);

}  // namespace kvorum::node
