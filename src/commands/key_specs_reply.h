// The key specifications, key flags and tips that COMMAND reports. They are derived from the rows.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "model/commands/table.h"
#include "model/reply.h"

namespace kvorum::node {

// Such as RW, access and delete.
using KeyFlags = std::vector<ByteView>;

// Of the keys of exact_keys()[index]. `request` may be empty. Otherwise it is a
// whole command, whose options decide for SET and BITFIELD.
KeyFlags key_flags(const cmd::CommandSpec& command, std::size_t index,
                   std::span<const ByteView> request = {});
// Of the key behind SORT's STORE.
inline KeyFlags sort_destination_flags() { return {"OW", "update"}; }

void reply_key_flags(const KeyFlags& flags, ReplyWriter& reply);
void reply_key_specs(const cmd::CommandSpec& command, ReplyWriter& reply);
void reply_tips(const cmd::CommandSpec& command, ReplyWriter& reply);

}  // namespace kvorum::node
