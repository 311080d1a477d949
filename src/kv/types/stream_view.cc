#include "kv/types/stream_view.h"

#include <array>
#include <charconv>

#include "base/codec.h"
#include "base/work.h"

namespace kvorum::kv::streams {

bool has_gap_from(const Stream& stream, StreamId id) {
  const auto deleted = stream.header().max_deleted_id;
  return stream.size() > 0 && deleted != kMinStreamId && id <= deleted;
}

std::uint64_t entries_up_to(const Stream& stream, StreamId id) {
  const auto& header = stream.header();
  if (header.entries_added == 0 || id == header.last_id ||
      (stream.size() == 0 && id < header.last_id)) {
    return header.entries_added;
  }
  const auto first = stream.first_id();
  if (id > first || has_gap_from(stream, first)) {
    return ConsumerGroup::kUnknown;
  }
  return header.entries_added - stream.size() + (id == first ? 1 : 0);
}

void reply_id(ReplyWriter& reply, StreamId id) {
  constexpr std::size_t kDigits = 20;
  std::array<char, 2 * kDigits + 1> text{};
  auto* end = std::to_chars(text.data(), text.data() + kDigits, id.ms).ptr;
  *end++ = '-';
  reply.bulk({text.data(), std::to_chars(end, end + kDigits, id.seq).ptr});
}

void reply_entry(ReplyWriter& reply, const StreamEntry& entry, std::size_t extra) {
  reply.array(2 + extra);
  reply_id(reply, entry.id);
  if (entry.fields.empty()) {
    return reply.nil_array();
  }
  Reader fields(entry.fields);
  reply.array(fields.varint());
  while (!fields.rest().empty()) {
    reply.bulk(fields.bytes());
  }
}

void reply_entries(ReplyWriter& reply, const Stream& stream, Span positions) {
  reply.array(positions.size());
  stream.each(positions, [&reply](const StreamEntry& entry) { reply_entry(reply, entry); });
}

void reply_entries(ReplyWriter& reply, const Stream& stream, const std::vector<StreamId>& ids) {
  reply.array(ids.size());
  for (const auto id : ids) {
    const auto entry = stream.find(id).value_or(StreamEntry{id, {}});
    work::charge_bytes(entry.fields.size());
    reply_entry(reply, entry);
  }
}

}  // namespace kvorum::kv::streams
