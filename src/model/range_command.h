// KV.RANGE as a command and as a reply.
#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "base/keys/key_range.h"
#include "model/command.h"
#include "model/reply.h"

namespace kvorum {

inline constexpr std::size_t kDefaultPageKeys = 100;

// These take a well-formed Op::kRange.
KeyRange key_range_of(const Command& range);
std::size_t page_keys_of(const Command& range);

// What all keys begin with that KV.RANGE, KEYS or SCAN can return.
Bytes listed_prefix(const Command& command);

void reply_page(const KeyPage& page, ReplyWriter& reply);

}  // namespace kvorum
