// Removing entries with regard to the consumer groups that refer to them.
#pragma once

#include <cstdint>
#include <optional>

#include "kv/commands/streams/stream_call.h"

namespace kvorum::kv::streams {

enum class DeletePolicy : std::uint8_t {
  kKeepRef,  // an entry that is pending stays so
  kDelRef,   // it is also removed from the pending entries of all groups
  kAcked,    // an entry stays until all groups have read and acknowledged it
};

std::optional<DeletePolicy> parse_delete_policy(ByteView word);

// Removes up to `count` entries among the first `candidates` of the stream at the first argument,
// oldest first, and returns how many.
std::size_t trim_with_policy(const CallStep& step, const Stream& stream, DeletePolicy policy,
                             std::size_t count, std::size_t candidates);

}  // namespace kvorum::kv::streams
