// XADD with IDMP or IDMPAUTO: a message that its producer sends again is added only once.
#pragma once

#include <optional>
#include <span>

#include "kv/commands/streams/stream_call.h"

namespace kvorum::kv::streams {

struct IdempotencyOption {
  ByteView producer;
  ByteView message;  // empty for IDMPAUTO
};

// IDMP or IDMPAUTO at `i`, which moves to its last argument.
Result<void> parse_idempotency(const CallStep& step, std::size_t& i,
                               std::optional<IdempotencyOption>& option);

// The message ID that the option names, or one derived from the fields in any order.
Bytes message_id(const IdempotencyOption& option, std::span<const ByteView> fields);

// The entry that was added for the message, unless the stream's duration has passed since.
std::optional<StreamId> find_duplicate(const CallStep& step, const Stream& stream,
                                       MessageKey message);

// Also forgets some messages that are too old, and the producer's oldest if it has too many.
void remember_message(const CallStep& step, StreamEditor& stream, MessageKey message, StreamId id);

}  // namespace kvorum::kv::streams
