// What replies and RDB files show of a stream.
#pragma once

#include <cstdint>
#include <vector>

#include "kv/storage/stream.h"
#include "model/reply.h"

namespace kvorum::kv::streams {

// Whether XDEL may have left a gap at or after `id`.
bool has_gap_from(const Stream& stream, StreamId id);
// How many entries were ever added up to `id`. That is known only at the ends of the stream.
std::uint64_t entries_up_to(const Stream& stream, StreamId id);

void reply_id(ReplyWriter& reply, StreamId id);
// The caller adds `extra` more elements. Empty `fields` stand for a deleted entry.
void reply_entry(ReplyWriter& reply, const StreamEntry& entry, std::size_t extra = 0);
void reply_entries(ReplyWriter& reply, const Stream& stream, Span positions);
// A deleted entry has nil in place of its fields.
void reply_entries(ReplyWriter& reply, const Stream& stream, const std::vector<StreamId>& ids);

}  // namespace kvorum::kv::streams
