// Which commands a keyspace with conflict=merge serves, and what they do to a record.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/error.h"
#include "dynamo/merge/record.h"
#include "model/command.h"

namespace kvorum::node {

enum class MergeAction : std::uint8_t {
  kNone,  // it is refused, or names no key
  kRead,
  kSet,
  kDelete,
  kExpire,
  kIncrement,
  kPut,  // of elements
  kRemove,
  kRemoveRange,
  kRestore,
};

MergeAction merge_action_of(const Command& command);
// The counterpart of check_leaderless().
Result<void> check_merge(const Command& command);

// Whether the write's effect depends on which earlier writes its replica has.
bool removes_or_overwrites(const Command& command);
// Empty if the command names no key, or several.
std::optional<ByteView> only_key_of(const Command& command);
// The type that the command works on; kNone: any.
dynamo::ValueType merge_type_for(const Command& command);

using ElementNames = boost::container::small_vector<ByteView, 4>;
// Appends the elements of a collection that the command names, each once. False if it may use
// other ones too.
bool add_named_elements(const Command& command, ElementNames& names);

}  // namespace kvorum::node
