#include "kv/commands/streams/stream_call.h"

#include <array>
#include <charconv>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "base/work.h"
#include "kv/base/number.h"

namespace kvorum::kv::streams {
namespace {

Spot find_or_create(const CallStep& step, ByteView key) {
  auto& table = *step.target;
  const auto spot = table.look(key);
  if (spot.row != nullptr) {
    return spot;
  }
  table.put(spot, table.make_large(Elements(Type::kStream, {})), step.version, std::nullopt);
  return table.look(spot.ref);
}

}  // namespace

Result<StreamId> parse_id(ByteView text, std::uint64_t default_seq) {
  if (const auto id = parse_stream_id(text, default_seq)) {
    return *id;
  }
  return fail(ErrorCode::kGeneric, "Invalid stream ID specified as stream command argument");
}

Result<StreamId> parse_bound(ByteView text, std::uint64_t default_seq) {
  if (text == "-" || text == "+") {
    return text == "-" ? kMinStreamId : kMaxStreamId;
  }
  return parse_id(text, default_seq);
}

Result<IdRange> parse_range(ByteView first, ByteView last) {
  const bool after = first.starts_with('(');
  const auto start = after ? parse_id(first.substr(1)) : parse_bound(first);
  if (!start) {
    return std::unexpected(start.error());
  }
  if (after && *start == kMaxStreamId) {
    return fail(ErrorCode::kGeneric, "invalid start ID for the interval");
  }
  const bool before = last.starts_with('(');
  const auto end = before ? parse_id(last.substr(1), UINT64_MAX) : parse_bound(last, UINT64_MAX);
  if (!end) {
    return std::unexpected(end.error());
  }
  if (before && *end == kMinStreamId) {
    return fail(ErrorCode::kGeneric, "invalid end ID for the interval");
  }
  return IdRange{after ? start->next() : *start, before ? end->previous() : *end};
}

Result<std::vector<StreamId>> parse_ids(const CallStep& step, Span arguments) {
  std::vector<StreamId> ids;
  for (auto i = arguments.first; i < arguments.end; ++i) {
    const auto id = parse_id(step.arg(i));
    if (!id) {
      return std::unexpected(id.error());
    }
    ids.push_back(*id);
  }
  return ids;
}

Result<std::size_t> parse_count(ByteView text) {
  if (const auto count = parse_integer(text)) {
    return static_cast<std::size_t>(std::max<std::int64_t>(*count, 0));
  }
  return fail(ErrorCode::kNotInteger);
}

Result<std::optional<Stream>> find_stream(const CallStep& step, ByteView key) {
  const auto* row = step.table.find(key);
  if (row != nullptr && row->type() != Type::kStream) {
    return fail(ErrorCode::kWrongType);
  }
  return row != nullptr ? std::optional(Stream(*step.table.large(*row))) : std::nullopt;
}

Result<Stream> existing_stream(const CallStep& step, ByteView key) {
  return find_stream(step, key).and_then([](std::optional<Stream> stream) {
    return stream ? Result<Stream>(*stream) : fail(ErrorCode::kNoSuchKey);
  });
}

Result<FoundGroup> existing_group(const CallStep& step, ByteView key, ByteView group,
                                  ByteView context) {
  return find_stream(step, key).and_then([&](std::optional<Stream> stream) -> Result<FoundGroup> {
    if (const auto found = stream ? stream->group(group) : std::nullopt) {
      return FoundGroup{*stream, *found};
    }
    return fail(ErrorCode::kNoGroup, "No such key '{}' or consumer group '{}'{}", printable(key),
                printable(group), context);
  });
}

bool begin_subcommand(const CallStep& step) {
  const auto& command = cmd::spec_of(step.command);
  const auto* subcommand = cmd::find_subcommand(command, step.arg(0));
  if (subcommand == nullptr || !subcommand->accepts(step.count() + 1)) {
    step.reply.error(subcommand_syntax_error(step));
    return false;
  }
  if (!same_word(step.arg(0), "HELP")) {
    return true;
  }
  const auto all = cmd::subcommands_of(command);
  step.reply.array(2 * all.size());
  for (const auto& row : all) {
    step.reply.status(fmt::format("{} {}", upper(command.name), row.syntax));
    step.reply.status(fmt::format("    {}.", row.summary));
  }
  return false;
}

Error subcommand_syntax_error(const CallStep& step) {
  return {ErrorCode::kGeneric,
          fmt::format("unknown subcommand or wrong number of arguments for '{}'. Try {} HELP.",
                      printable(step.arg(0)), upper(cmd::spec_of(step.command).name))};
}

Result<ConsumerGroup> subcommand_group(const CallStep& step, const Stream& stream) {
  if (const auto group = stream.group(step.arg(2))) {
    return *group;
  }
  return fail(ErrorCode::kNoGroup, "No such consumer group '{}' for key name '{}'",
              printable(step.arg(2)), printable(step.arg(1)));
}

Change::Change(const CallStep& step, ByteView key, Part part)
    : Change(step, find_or_create(step, key), part) {}

Change::Change(const CallStep& step, const Spot& spot, Part part)
    : StreamEditor(step.target->change(spot)),
      table_(*step.target),
      spot_(spot),
      version_(part == kEntries ? step.version : spot.row->version()) {}

Consumer touch_consumer(const CallStep& step, Change& stream, const ConsumerGroup& group,
                        ByteView name) {
  auto consumer = stream.consumer(group, name).value_or(Consumer{name});
  consumer.seen_ms = step.now.value();
  if (consumer.number == 0) {
    stream.save(group, consumer);
    notify(step, {kStreamEvents, "xgroup-createconsumer", stream.key()});
  }
  return consumer;
}

bool is_at_group_limit(const CallStep& step, ByteView key) {
  const auto feed = step.table.is_feed(key) ? stream_at(step.table, key) : std::nullopt;
  return feed && feed->group_bytes() > step.table.feed()->definition.max_bytes;
}

Error group_limit_error() {
  return {ErrorCode::kOom,
          "the consumer groups of this feed exceed its MAXBYTES; acknowledge pending entries, or "
          "delete consumers or groups"};
}

void advance(const Stream& stream, ConsumerGroup& group, StreamId id) {
  if (group.entries_read != ConsumerGroup::kUnknown && group.last_delivered >= stream.first_id() &&
      !has_gap_from(stream, group.last_delivered)) {
    ++group.entries_read;
  } else {
    group.entries_read = entries_up_to(stream, id);
  }
  group.last_delivered = id;
}

std::optional<std::uint64_t> lag_of(const Stream& stream, const ConsumerGroup& group) {
  // Trimming has overtaken the group, so everything that is left is unread.
  if (stream.size() == 0 ||
      std::max(group.last_delivered, stream.header().max_deleted_id) < stream.first_id()) {
    return stream.size();
  }
  const auto added = stream.header().entries_added;
  auto read = group.entries_read;
  if (read == ConsumerGroup::kUnknown || has_gap_from(stream, group.last_delivered)) {
    read = entries_up_to(stream, group.last_delivered);
  }
  return read == ConsumerGroup::kUnknown ? std::nullopt : std::optional(added - read);
}

// Redis removes whole nodes, which have these limits. Replicas must agree on the result, so the
// average size of an entry stands in for the layout in memory.
std::size_t trim_batch(const Stream& stream, std::size_t max_entries) {
  constexpr std::size_t kBatchBytes = 4096;
  return std::clamp<std::size_t>(kBatchBytes * stream.size() / (stream.entry_bytes() + 1), 1,
                                 max_entries);
}

bool ReplySize::surely_fits(const Table& table, std::size_t entries, std::size_t bytes) {
  constexpr std::size_t kMaxExpansion = 6;  // an empty field is stored in one byte
  return table.memory_scope()->ignores(
      {.output = entries * kEntryOverheadBytes + kMaxExpansion * bytes});
}

bool ReplySize::add(const Stream& stream, Span positions) {
  if (positions.size() == 0) {
    return true;
  }
  if (!add(positions.size(), stream.entry_bytes(positions))) {
    return false;
  }
  if (!counts_exact_size(table_)) {
    return true;
  }
  unmeasured_.emplace_back(stream, positions);
  if (surely_fits(table_, 0, bytes_)) {
    return true;
  }
  for (const auto& [source, entries] : unmeasured_) {
    source.each(entries, [this](const StreamEntry& entry) { reply_entry(measured_, entry); });
  }
  unmeasured_.clear();
  return reserve_memory(table_, {.output = measured_.bytes()});
}

bool ReplySize::add(const Stream& stream, StreamId id) {
  const auto positions = stream.entries({id, id});
  const bool is_deleted = positions.size() == 0;  // its ID may still be in the reply
  return is_deleted && counts_exact_size(table_) ? add(1) : add(stream, positions);
}

}  // namespace kvorum::kv::streams
