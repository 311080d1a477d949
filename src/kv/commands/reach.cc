// How much of a large collection a command goes through, without reading its elements.
#include <algorithm>

#include "base/ascii.h"
#include "base/parse.h"
#include "kv/base/number.h"
#include "kv/commands/execute.h"
#include "kv/commands/streams/stream_call.h"
#include "kv/commands/streams/stream_wait.h"
#include "kv/storage/stream.h"
#include "model/calls.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kFewBytes = 4096;          // what finding an element costs, or tells
constexpr std::size_t kMaxComparedStreams = 64;  // each is compared with all the others

// Bytes of so many elements; negative: of as many.
std::size_t bytes_of(const Large& large, std::int64_t count) {
  const auto wanted =
      count < 0 ? 0 - static_cast<std::uint64_t>(count) : static_cast<std::uint64_t>(count);
  const auto size = std::max<std::size_t>(large.size(), 1);
  const auto mean = large.value_bytes() / size + 1;
  return kFewBytes + static_cast<std::size_t>(std::min<std::uint64_t>(wanted, size)) * mean;
}

// Between two places that may count from the end.
std::size_t bytes_between(const Large& large, std::int64_t first, std::int64_t last) {
  const auto size = static_cast<std::int64_t>(large.size());
  const auto place = [size](std::int64_t at) {
    return std::clamp<std::int64_t>(at < 0 ? std::max(at, -size) + size : at, 0, size);
  };
  return bytes_of(large, std::max<std::int64_t>(place(last) - place(first) + 1, 0));
}

// The value of a stream command's COUNT option, without parsing the others.
std::int64_t count_option(const Command& command, std::int64_t otherwise) {
  std::int64_t count = 0;
  for (std::size_t i = 0; i + 1 < command.args.size(); ++i) {
    if (same_word(command.args[i], "COUNT")) {
      count = std::max(count, parse_integer(command.args[i + 1]).value_or(0));
    }
  }
  return count > 0 ? count : otherwise;
}

// A pattern can be slow, and a negative count repeats elements, however small the key is.
bool has_costly_option(const Command& command, cmd::Reach reach) {
  const auto& args = command.args;
  if (reach == cmd::Reach::kOneScanPage) {
    return std::ranges::any_of(args, [](ByteView arg) { return same_word(arg, "MATCH"); });
  }
  return reach == cmd::Reach::kCount && args.size() > 1 && args[1].starts_with('-');
}

bool combines_sets(cmd::Memory memory) {
  return memory == cmd::Memory::kUnion || memory == cmd::Memory::kIntersection ||
         memory == cmd::Memory::kDifference;
}

// Whether the read can go through more of a collection than reached_bytes() says.
bool may_exceed_reach(const Command& command, const cmd::Behavior& behavior) {
  return behavior.memory == cmd::Memory::kIntersection ||
         behavior.reach == cmd::Reach::kCountOrAll ||
         (behavior.reach == cmd::Reach::kEitherRange && same_word(command.args.back(), "BYSCORE"));
}

// The key of an XINFO or XPENDING that reads no entry, and few pending ones.
std::optional<ByteView> key_of_group_read(const Command& command) {
  constexpr std::int64_t kMaxPending = 100;
  const auto& args = command.args;
  const auto is_long = [](ByteView arg) { return arg.size() > kFewBytes; };  // errors quote names
  if (command.op != Op::kAsk || args.size() < 2 || std::ranges::any_of(args, is_long)) {
    return std::nullopt;
  }
  const auto which = static_cast<Call>(command.number);
  if (which == Call::xinfo && (same_word(args[0], "GROUPS") || same_word(args[0], "CONSUMERS"))) {
    return args[1];
  }
  const bool is_bounded = which == Call::xpending &&
                          (args.size() < 5 || (!same_word(args[2], "IDLE") &&
                                               parse_integer(args[4]).value_or(0) <= kMaxPending));
  return is_bounded ? std::optional(args[0]) : std::nullopt;
}

std::optional<double> score_of_bound(ByteView bound) {
  return parse_double(bound.substr(bound.starts_with('(') ? 1 : 0));
}

std::size_t sorted_range_bytes(const Command& command, const Large& set) {
  const auto& args = command.args;
  const auto call = static_cast<Call>(command.number);
  bool by_score = call == Call::zrangebyscore || call == Call::zrevrangebyscore;
  bool by_rank = call == Call::zrange || call == Call::zrevrange;
  auto bytes = set.value_bytes();
  for (std::size_t i = 3; i < args.size(); ++i) {
    by_score = by_score || same_word(args[i], "BYSCORE");
    by_rank = by_rank && !by_score && !same_word(args[i], "BYLEX");
    if (same_word(args[i], "LIMIT") && i + 2 < args.size()) {
      const auto count = parse_integer(args[i + 2]).value_or(-1);
      bytes = count < 0 ? set.value_bytes() : bytes_of(set, count);
    }
  }
  if (by_rank) {
    return bytes_between(set, parse_integer(args[1]).value_or(0),
                         parse_integer(args[2]).value_or(0));
  }
  const auto from = score_of_bound(args[1]);
  const auto to = score_of_bound(args[2]);
  if (!by_score || !from || !to) {
    return bytes;
  }
  return std::min<std::size_t>(
      bytes, kFewBytes +
                 set.bytes_between(order_of(std::min(*from, *to)), order_of(std::max(*from, *to))));
}

// The IDs that an XRANGE, XREVRANGE, XREAD or XREADGROUP can return from this stream.
IdRange returned_ids(const Command& command, ByteView key, const Stream& stream) {
  const auto& args = command.args;
  const auto call = static_cast<Call>(command.number);
  if (call == Call::xrange || call == Call::xrevrange) {
    const bool is_reversed = call == Call::xrevrange;
    return streams::parse_range(args[is_reversed ? 2 : 1], args[is_reversed ? 1 : 2])
        .value_or(IdRange{});
  }
  const auto read = parse_stream_read(command);
  if (!read || read->claim_idle_ms || read->streams > kMaxComparedStreams) {
    return {};
  }
  const auto group = read->group ? stream.group(*read->group) : std::nullopt;
  auto first = kMaxStreamId;
  for (std::size_t i = 0; i < read->streams; ++i) {
    if (args[read->first_key + i] == key) {
      const auto id = streams::parse_id(args[read->first_id + i]);  // or else "$", "+" or ">"
      first = std::min(first, id.value_or(group ? group->last_delivered : kMaxStreamId));
    }
  }
  return {first};
}

// An upper limit of the entries that an XREADGROUP returns from this stream, if it reads only the
// consumer's own pending entries.
std::optional<std::size_t> history_size(const Command& command, ByteView key,
                                        const Stream& stream) {
  const auto read = parse_stream_read(command);
  if (!read || !read->group || read->claim_idle_ms || read->streams > kMaxComparedStreams) {
    return std::nullopt;
  }
  for (std::size_t i = 0; i < read->streams; ++i) {
    if (command.args[read->first_key + i] == key) {
      const auto id = streams::parse_id(command.args[read->first_id + i]);
      if (id.value_or(kMaxStreamId) == kMaxStreamId) {  // as ">"
        return std::nullopt;
      }
    }
  }
  const auto group = stream.group(*read->group);
  const auto consumer = group ? stream.consumer(*group, read->consumer) : std::nullopt;
  return group && consumer ? stream.max_pending(*group, *consumer) : 0;
}

}  // namespace

std::size_t replied_bytes(const Command& command, ByteView key, const Large& large) {
  constexpr std::size_t kMinSearchedBytes = std::size_t{256} << 10;
  const auto reach = cmd::spec_of_call(command.number).behavior.reach;
  auto bytes = reached_bytes(command, large, Reach::kAnswer);
  // The mean size says nothing about a huge entry.
  if (static_cast<Call>(command.number) == Call::xreadgroup && large.type() == Type::kStream &&
      bytes > 4 * kFewBytes && !large.may_have_huge_element()) {
    if (const auto count = history_size(command, key, Stream(large))) {
      bytes = std::min(bytes, bytes_of(large, static_cast<std::int64_t>(*count)));
    }
  }
  if (large.value_bytes() < kMinSearchedBytes || command.args.size() < 3) {
    return bytes;
  }
  if (large.type() == Type::kZset &&
      (reach == cmd::Reach::kScoreRange || reach == cmd::Reach::kEitherRange)) {
    return sorted_range_bytes(command, large);
  }
  if (large.type() == Type::kStream && reach == cmd::Reach::kCountOrAll &&
      bytes >= kMinSearchedBytes) {
    const Stream stream(large);
    return std::min<std::size_t>(
        bytes, kFewBytes + stream.chunk_bytes(returned_ids(command, key, stream)));
  }
  return bytes;
}

bool is_short_group_read(const Command& command, const Table& table) {
  constexpr std::size_t kMaxRecordBytes = 2048;
  const auto key = key_of_group_read(command);
  const auto* const row = key ? table.find(*key) : nullptr;
  if (row == nullptr || row->type() != Type::kStream) {
    return key.has_value();
  }
  const Stream stream(*table.large(*row));
  return stream.group_bytes() <= kMaxRecordBytes || stream.resident_bytes() <= kMaxRecordBytes;
}

bool is_short_read(const Command& command, const Table& table) {
  constexpr std::size_t kMaxArguments = 16;
  constexpr std::size_t kMaxBytes = std::size_t{32} << 10;
  const auto& spec = cmd::spec_of(command);
  if (spec.behavior.memory == cmd::Memory::kMeasured) {
    return is_short_group_read(command, table);
  }
  if (!spec.has(cmd::kKnownReplySize) || command.args.size() > kMaxArguments ||
      has_costly_option(command, spec.behavior.reach)) {
    return false;
  }
  std::size_t bytes = 0;
  each_key(command, [&](ByteView key) {
    if (const auto* const row = table.find(key)) {
      const auto* const large = row->is_paged() ? nullptr : table.large(*row);
      bytes += large == nullptr || large->may_have_huge_element() ||
                       may_exceed_reach(command, spec.behavior)
                   ? table.value_bytes(*row)
                   : reached_bytes(command, *large, Reach::kAnswer);
    }
  });
  // Combining sets takes much longer for each byte than copying one.
  return bytes <= (combines_sets(spec.behavior.memory) ? kMaxBytes / 4 : kMaxBytes);
}

std::size_t reached_bytes(const Command& command, const Large& large, Reach reach) {
  const auto number = [&command](std::size_t at) {
    return at < command.args.size() ? parse_integer(command.args[at]).value_or(1) : 1;
  };
  const auto by_score = [&] { return reach == Reach::kAnswer ? large.value_bytes() : kFewBytes; };
  switch (cmd::spec_of_call(command.number).behavior.reach) {
    case cmd::Reach::kByOpcode:
    case cmd::Reach::kNothing:
      break;
    case cmd::Reach::kPerArgument:
      return bytes_of(large, static_cast<std::int64_t>(command.args.size()));
    case cmd::Reach::kAll:
      return large.value_bytes();
    case cmd::Reach::kIndexRange:
      return bytes_between(large, number(1), number(2));
    case cmd::Reach::kScoreRange:
      return by_score();
    case cmd::Reach::kEitherRange:
      if (!parse_integer(command.args[1]) || !parse_integer(command.args[2]) ||
          command.args.size() > 4) {
        return by_score();
      }
      return bytes_between(large, number(1), number(2));
    case cmd::Reach::kCount:
      return bytes_of(large, number(1));
    case cmd::Reach::kCountLast:
      return bytes_of(large, number(command.args.size() - 1));
    case cmd::Reach::kCountOrAll:
      return bytes_of(large, count_option(command, INT64_MAX));
    case cmd::Reach::kCountOr100:
      return bytes_of(large, count_option(command, 100));
    case cmd::Reach::kOneScanPage:
      return bytes_of(large, kScanRows);
  }
  return 0;
}

}  // namespace kvorum::kv
