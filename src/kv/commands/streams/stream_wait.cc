#include "kv/commands/streams/stream_wait.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/mutant.h"
#include "base/parse.h"
#include "kv/base/number.h"
#include "kv/legacy/rules.h"
#include "kv/storage/stream.h"
#include "kv/storage/table.h"
#include "model/calls.h"

namespace kvorum::kv {
namespace {

std::optional<std::uint64_t> parse_id_part(ByteView text) {
  return parse_number<std::uint64_t>(text.substr(text.starts_with('+') ? 1 : 0));
}

Result<std::int64_t> parse_block_ms(ByteView text) {
  constexpr auto kMaxBlockMs = INT64_MAX - (std::int64_t{1} << 42);  // room for the current time
  const auto ms = parse_integer(text);
  if (!ms) {
    return fail(ErrorCode::kGeneric, "timeout is not an integer or out of range");
  }
  if (*ms < 0 || *ms > kMaxBlockMs) {
    return fail(ErrorCode::kGeneric, "timeout is {}", *ms < 0 ? "negative" : "out of range");
  }
  return *ms;
}

Result<std::int64_t> parse_claim_idle_ms(ByteView text, bool grouped) {
  if (!grouped) {
    return fail(ErrorCode::kGeneric,
                "The CLAIM option is only supported by XREADGROUP. You called XREAD instead.");
  }
  const auto ms = parse_integer(text);
  if (!ms || *ms < 0) {
    return fail(ErrorCode::kGeneric, "min-idle-time {}",
                ms ? "must be a positive integer" : "is not an integer or out of range");
  }
  return *ms;
}

// Of a feed's entries, including the last trimmed one. 0-0 if there is no such entry.
StreamId newest_id_up_to(const Stream& stream, StreamId id) {
  auto newest = stream.header().newest_id;
  if (id < newest) {
    const auto older = stream.entries({kMinStreamId, id});
    const auto trimmed = stream.header().max_deleted_id;
    newest = trimmed <= id ? trimmed : kMinStreamId;
    if (older.size() > 0) {
      stream.each({older.end - 1, older.end}, [&](const StreamEntry& entry) { newest = entry.id; });
    }
  }
  return newest;
}

}  // namespace

std::optional<StreamId> parse_stream_id(ByteView text, std::uint64_t default_seq) {
  const auto dash = text.find('-');
  const auto ms = parse_id_part(text.substr(0, dash));
  const auto seq = dash == ByteView::npos ? default_seq : parse_id_part(text.substr(dash + 1));
  return ms && seq ? std::optional(StreamId{*ms, *seq}) : std::nullopt;
}

Bytes format_stream_id(StreamId id) { return fmt::format("{}-{}", id.ms, id.seq); }

// cmd::stream_keys() must skip the same options.
Result<StreamRead> parse_stream_read(const Command& command) {
  const bool grouped = static_cast<Call>(command.number) == Call::xreadgroup;
  const auto args = key_args(command);
  StreamRead read;
  for (std::size_t i = 0; i < args.size(); ++i) {
    const auto left = args.size() - i - 1;
    const bool is_group = left >= 2 && same_word(args[i], "GROUP");
    if (left > 0 && same_word(args[i], "BLOCK")) {
      const auto ms = parse_block_ms(args[++i]);
      if (!ms) {
        return std::unexpected(ms.error());
      }
      read.block_ms = *ms;
    } else if (left > 0 && same_word(args[i], "CLAIM") && !legacy::lacks_redis8_options(command)) {
      const auto ms = parse_claim_idle_ms(args[++i], grouped);
      if (!ms) {
        return std::unexpected(ms.error());
      }
      read.claim_idle_ms = *ms;
    } else if (left > 0 && !grouped && command.has(kWatchesPrefix) &&
               same_word(args[i], "PREFIX")) {
      read.prefix = args[++i];
    } else if (left > 0 && same_word(args[i], "COUNT")) {
      const auto count = parse_integer(args[++i]);
      if (!count) {
        return fail(ErrorCode::kNotInteger);
      }
      read.count = *count > 0 ? static_cast<std::size_t>(*count) : SIZE_MAX;
    } else if (left > 0 && same_word(args[i], "STREAMS")) {
      if (left % 2 != 0) {
        return fail(ErrorCode::kGeneric,
                    "Unbalanced '{}' list of streams: for each stream key an ID or '{}' must be "
                    "specified.",
                    cmd::spec_of(command).name, grouped ? '>' : '$');
      }
      if (grouped && !read.group) {
        return fail(ErrorCode::kGeneric, "Missing GROUP option for XREADGROUP");
      }
      read.streams = left / 2;
      read.first_key = i + 1;
      read.first_id = read.first_key + read.streams;
      return read;
    } else if (!is_group && !same_word(args[i], "NOACK")) {
      break;
    } else if (!grouped) {
      return fail(ErrorCode::kGeneric,
                  "The {} option is only supported by XREADGROUP. You called XREAD instead.",
                  upper(args[i]));
    } else if (is_group) {
      read.group = args[++i];
      read.consumer = args[++i];
    } else {
      read.no_ack = true;
    }
  }
  return fail(ErrorCode::kSyntax);
}

std::optional<Stream> stream_at(const Table& table, ByteView key) {
  const auto* row = table.find(key);
  return row != nullptr && row->type() == Type::kStream ? std::optional(Stream(*table.large(*row)))
                                                        : std::nullopt;
}

StreamId last_stream_id(const Table& table, ByteView key) {
  const auto stream = stream_at(table, key);
  return stream ? stream->header().last_id : kMinStreamId;
}

bool has_entries_after(const Table& table, ByteView key, StreamId id) {
  const auto stream = stream_at(table, key);
  return stream && stream->header().newest_id > id;
}

std::size_t estimate_bytes_after(const Table& table, ByteView key, StreamId id, std::size_t count) {
  const auto stream = stream_at(table, key);
  if (!stream || stream->size() == 0 || stream->header().newest_id <= id) {
    return 0;
  }
  if (table.is_feed(key)) {  // it is never cold
    const auto unread = stream->entries_after(id);
    return stream->entry_bytes({unread.first, unread.first + std::min(count, unread.size())});
  }
  const auto mean = stream->entry_bytes() / stream->size();
  return std::min(stream->chunk_bytes({id.next()}), mean * std::min(count, stream->size()));
}

bool has_feed_gap(const Table& table, ByteView key, FeedPosition position, FeedReader reader,
                  StreamId end) {
  const auto feed = table.is_feed(key) ? stream_at(table, key) : std::nullopt;
  const auto id = position.id;
  if (!feed || id == kMinStreamId || id == kMaxStreamId || KVORUM_MUTANT(kSilentTrim)) {
    return false;
  }
  const auto seen = newest_id_up_to(*feed, id);
  // Some libraries write a time as an ID. It counts as a time unless a lost entry may have that ID.
  const bool may_be_lost = feed_epoch(seen) != 0 && feed_epoch(seen) % 2 == 0;
  const bool is_time = position.is_time || ((id.seq == 0 || id.seq == UINT64_MAX) && !may_be_lost);
  if (id > feed->header().last_id) {
    return reader == FeedReader::kConfirmed && !is_time;
  }
  // An ID between two entries was lost with the data that a restore has replaced.
  if (seen == kMinStreamId || (seen != id && !is_time)) {
    return true;
  }
  return feed_epoch(seen) != feed_epoch(newest_id_up_to(*feed, std::max(id, end)));
}

bool claims_trimmed(const Table& table, ByteView key, const Command& command) {
  return table.is_feed(key) && !legacy::has_first_feed_rules(command);
}

GroupState group_state(const Table& table, ByteView key, ByteView group) {
  const auto stream = stream_at(table, key);
  const auto found = stream ? stream->group(group) : std::nullopt;
  if (!found) {
    return GroupState::kGone;
  }
  return stream->header().newest_id > found->last_delivered ? GroupState::kHasUndelivered
                                                            : GroupState::kCaughtUp;
}

}  // namespace kvorum::kv
