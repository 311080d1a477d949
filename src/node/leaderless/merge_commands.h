// Which commands a keyspace with conflict=merge serves, and what they do to a record.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/error.h"
#include "dynamo/merge/record.h"
#include "model/command.h"
#include "model/commands/behavior.h"

namespace kvorum::node {

// That of the command's row, unless its arguments make it one that is refused.
cmd::Merge merge_action_of(const Command& command);
inline bool has_action(cmd::Merge merge) { return merge < cmd::Merge::kNone; }
// The counterpart of check_leaderless().
Result<void> check_merge(const Command& command);

// Empty if the command names no key, or several.
std::optional<ByteView> only_key_of(const Command& command);
// The type that the command works on; kNone: any.
dynamo::ValueType merge_type_for(const Command& command);

using ElementNames = boost::container::small_vector<ByteView, 4>;
// Appends the elements of a collection that the command names, each once. False if it may use
// other ones too.
bool add_named_elements(const Command& command, ElementNames& names);

}  // namespace kvorum::node
