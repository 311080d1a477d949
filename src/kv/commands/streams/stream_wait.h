// What a node needs to let XREAD and XREADGROUP wait. The commands themselves validate BLOCK, and
// reply with a nil array if there is nothing to read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/error.h"
#include "kv/storage/stream.h"
#include "model/command.h"

namespace kvorum::kv {

class Table;

// "5-1", or "5" with `default_seq`.
std::optional<StreamId> parse_stream_id(ByteView text, std::uint64_t default_seq = 0);
Bytes format_stream_id(StreamId id);

// Borrows from the command.
struct StreamRead {
  std::optional<std::int64_t> block_ms;  // 0: forever
  std::optional<ByteView> group;
  ByteView consumer;
  std::size_t count = SIZE_MAX;
  bool no_ack = false;
  std::optional<std::int64_t> claim_idle_ms;
  std::optional<ByteView> prefix;  // with kWatchesPrefix; like BLOCK, it concerns only the wait
  std::size_t streams = 0;
  // Positions in Command::args: stream i has the key at first_key + i and the ID at first_id + i.
  std::size_t first_key = 0;
  std::size_t first_id = 0;
};
// Parses XREAD or XREADGROUP. The IDs are validated only when the command runs.
Result<StreamRead> parse_stream_read(const Command& command);

// The functions below need no cold data.

std::optional<Stream> stream_at(const Table& table, ByteView key);
// What "$" stands for: 0-0 if the key is not a stream.
StreamId last_stream_id(const Table& table, ByteView key);
// Whether the key is a stream with an entry above `id`.
bool has_entries_after(const Table& table, ByteView key, StreamId id);
// About the size of the first `count` such entries.
std::size_t estimate_bytes_after(const Table& table, ByteView key, StreamId id, std::size_t count);

enum class FeedReader : std::uint8_t {
  kUnconfirmed,  // its replica may lag, so a position above the last ID is no gap
  kConfirmed,    // by ReadIndex
};
// A reader's place in a change feed: the ID of an entry that it has seen, or a time.
struct FeedPosition {
  // `text` is how the client wrote `id`. A time has no sequence number.
  FeedPosition(StreamId at, ByteView text) : id(at), is_time(text.find('-') == ByteView::npos) {}

  StreamId id;
  bool is_time;
};
// Whether the key is a change feed that may lack changes between `position` and `end`, because it
// no longer reaches back to the position or has begun a new epoch since.
bool has_feed_gap(const Table& table, ByteView key, FeedPosition position, FeedReader reader,
                  StreamId end = kMaxStreamId);

// Whether the command claims a pending entry that was trimmed, and returns it without fields. In a
// change feed, that is how a consumer learns of the loss.
bool claims_trimmed(const Table& table, ByteView key, const Command& command);

enum class GroupState : std::uint8_t { kGone, kCaughtUp, kHasUndelivered };
// kGone also if the key is not a stream.
GroupState group_state(const Table& table, ByteView key, ByteView group);

}  // namespace kvorum::kv
