// The commands that add, remove and list a stream's entries.
#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/streams/stream_call.h"
#include "kv/commands/streams/stream_delete.h"
#include "kv/commands/streams/stream_idempotency.h"
#include "kv/legacy/rules.h"

namespace kvorum::kv::streams {
namespace {

constexpr std::size_t kDefaultTrimBatches = 100;

struct Trim {
  std::optional<std::size_t> max_length;
  std::optional<StreamId> min_id;
  bool approximate = false;
  std::optional<std::size_t> limit;  // 0: none
  std::optional<DeletePolicy> policy;

  bool has_strategy() const { return max_length || min_id; }
};

// The options of XADD and XTRIM.
struct AddOptions {
  Trim trim;
  bool creates = true;
  std::optional<IdempotencyOption> idempotency;
  std::size_t end = 1;  // the first argument that is not an option
};

Result<std::size_t> parse_length(ByteView text, ByteView option) {
  const auto number = parse_integer(text);
  if (!number) {
    return fail(ErrorCode::kNotInteger);
  }
  if (*number < 0) {
    return fail(ErrorCode::kGeneric, "The {} argument must be >= 0.", option);
  }
  return static_cast<std::size_t>(*number);
}

// MAXLEN or MINID at `i`, which moves to the threshold.
Result<void> parse_strategy(const CallStep& step, std::size_t& i, Trim& trim) {
  if (trim.has_strategy()) {
    return fail(ErrorCode::kGeneric,
                "syntax error, MAXLEN and MINID options at the same time are not compatible");
  }
  const bool by_length = same_word(step.arg(i++), "MAXLEN");
  if (i + 1 < step.count() && (step.arg(i) == "~" || step.arg(i) == "=")) {
    trim.approximate = step.arg(i++) == "~";
  }
  if (by_length) {
    return parse_length(step.arg(i), "MAXLEN").transform([&](std::size_t n) {
      trim.max_length = n;
    });
  }
  return parse_id(step.arg(i)).transform([&](StreamId id) { trim.min_id = id; });
}

Result<AddOptions> parse_add_options(const CallStep& step, bool adds) {
  const bool has_redis8_options = !legacy::lacks_redis8_options(step.command);
  AddOptions options;
  for (auto& i = options.end; i < step.count(); ++i) {
    const bool has_value = i + 1 < step.count();
    Result<void> parsed;
    if (has_value && (same_word(step.arg(i), "MAXLEN") || same_word(step.arg(i), "MINID"))) {
      parsed = parse_strategy(step, i, options.trim);
    } else if (has_value && same_word(step.arg(i), "LIMIT")) {
      parsed =
          parse_length(step.arg(++i), "LIMIT").transform([&](auto n) { options.trim.limit = n; });
    } else if (const auto policy = parse_delete_policy(step.arg(i));
               policy && has_redis8_options && !options.trim.policy) {
      options.trim.policy = policy;
    } else if (!adds) {
      return fail(ErrorCode::kSyntax);
    } else if (has_redis8_options && ((has_value && same_word(step.arg(i), "IDMPAUTO")) ||
                                      (i + 2 < step.count() && same_word(step.arg(i), "IDMP")))) {
      parsed = parse_idempotency(step, i, options.idempotency);
    } else if (same_word(step.arg(i), "NOMKSTREAM")) {
      options.creates = false;
    } else {
      break;
    }
    if (!parsed) {
      return std::unexpected(parsed.error());
    }
  }
  return options;
}

Result<void> check_trim(const Trim& trim, bool adds) {
  if (!trim.has_strategy() && trim.limit.value_or(0) > 0) {
    return fail(ErrorCode::kGeneric,
                "syntax error, LIMIT cannot be used without specifying a trimming strategy");
  }
  if (!trim.has_strategy() && !adds) {
    return fail(ErrorCode::kGeneric, "syntax error, XTRIM must be called with a trimming strategy");
  }
  if (trim.limit && !trim.approximate) {
    return fail(ErrorCode::kGeneric,
                "syntax error, LIMIT cannot be used without the special ~ option");
  }
  return {};
}

std::size_t entries_to_trim(const Command& command, const Stream& stream, const Trim& trim) {
  const auto size = stream.size();
  auto count = trim.min_id ? stream.entries({*trim.min_id}).first
                           : size - std::min(size, trim.max_length.value_or(size));
  if (!trim.approximate) {
    return count;
  }
  const bool has_batch = command.number2 > 0 && !legacy::has_fixed_trim_batches(command);
  const auto batch = static_cast<std::size_t>(has_batch ? command.number2 : kTrimBatchEntries);
  if (const auto limit = trim.limit.value_or(kDefaultTrimBatches * batch); limit > 0) {
    count = std::min(count, limit);
  }
  if (count == size) {
    return count;
  }
  // As with the nodes of Redis, an exact trim leaves a short first batch.
  const std::uint64_t removed =
      legacy::trims_unaligned_batches(command) ? 0 : stream.header().entries_added - size;
  return count - std::min<std::size_t>(count, (removed + count) % trim_batch(stream, batch));
}

// Trims the stream at the first argument, and returns how many entries that removed.
std::size_t trim_entries(const CallStep& step, const Stream& stream, const Trim& trim) {
  auto count = entries_to_trim(step.command, stream, trim);
  if (count == 0) {
    return 0;
  }
  if (const auto policy = trim.policy.value_or(DeletePolicy::kKeepRef);
      policy == DeletePolicy::kKeepRef) {
    Change(step, step.arg(0), Change::kEntries).erase_oldest(count);
  } else {
    const auto candidates = trim.min_id ? stream.entries({*trim.min_id}).first : stream.size();
    count = trim_with_policy(step, stream, policy, count, candidates);
  }
  if (count > 0) {
    notify(step, {kStreamEvents, "xtrim", step.arg(0)});
  }
  return count;
}

// The ID argument of XADD. An empty part is generated.
struct RequestedId {
  std::optional<std::uint64_t> ms;
  std::optional<std::uint64_t> seq;
};

Result<RequestedId> parse_requested_id(ByteView text) {
  if (text == "*") {
    return RequestedId();
  }
  const auto dash = text.find('-');
  const bool any_seq = dash != ByteView::npos && text.substr(dash) == "-*";
  return parse_id(any_seq ? text.substr(0, dash) : text).transform([any_seq](StreamId id) {
    return RequestedId{id.ms, any_seq ? std::nullopt : std::optional(id.seq)};
  });
}

Result<StreamId> choose_id(const RequestedId& requested, StreamId last, WallMs now) {
  if (last == kMaxStreamId) {
    return fail(ErrorCode::kGeneric,
                "The stream has exhausted the last possible ID, unable to add more items");
  }
  if (!requested.ms) {
    return std::max(StreamId{static_cast<std::uint64_t>(now.value()), 0}, last.next());
  }
  const StreamId id{*requested.ms,
                    requested.seq.value_or(*requested.ms == last.ms ? last.seq + 1 : 0)};
  if (id <= last) {
    return fail(ErrorCode::kGeneric,
                "The ID specified in XADD is equal or smaller than the target stream top item");
  }
  return id;
}

// Returns the stream, which is created if necessary.
Stream append_entry(const CallStep& step, const StreamEntry& entry,
                    const std::optional<MessageKey>& message) {
  Change stream(step, step.arg(0), Change::kEntries);
  stream.append(entry);
  if (message) {
    remember_message(step, stream, *message, entry.id);
  }
  notify(step, {kStreamEvents, "xadd", step.arg(0)});
  return static_cast<const Stream&>(stream);
}

// A reader continues with "(" before its last ID, or with the ID that follows it.
bool has_range_gap(const CallStep& step, const Stream& stream, ByteView start, IdRange range) {
  const auto lacks = [&](StreamId id) {
    return has_feed_gap(step.table, step.arg(0), {id, start}, FeedReader::kUnconfirmed, range.last);
  };
  return step.table.is_feed(step.arg(0)) && range.first <= range.last &&
         lacks(range.first.previous()) &&
         (start.starts_with('(') || range.first == stream.header().max_deleted_id ||
          lacks(range.first));
}

void reply_range(const CallStep& step, bool reversed) {
  const auto range = parse_range(step.arg(reversed ? 2 : 1), step.arg(reversed ? 1 : 2));
  if (refused(step, range)) {
    return;
  }
  Result<std::size_t> count = SIZE_MAX;
  for (std::size_t i = 3; count && i < step.count(); i += 2) {
    const bool is_count = i + 1 < step.count() && same_word(step.arg(i), "COUNT");
    count = is_count ? parse_count(step.arg(i + 1)) : fail(ErrorCode::kSyntax);
  }
  const auto found = find_stream(step, step.arg(0));
  if (refused(step, count) || refused(step, found)) {
    return;
  }
  const auto& stream = *found;
  if (!stream || *count == 0) {
    return stream ? step.reply.nil_array() : step.reply.array(0);
  }
  auto positions = stream->entries(*range);
  const bool reaches_start = !reversed || *count > positions.size();
  if (reaches_start && has_range_gap(step, *stream, step.arg(reversed ? 2 : 1), *range)) {
    return refuse(step, ErrorCode::kGap);
  }
  positions = reversed ? Span{positions.end - std::min(*count, positions.size()), positions.end}
                       : first_n(positions, *count);
  if (!ReplySize(step).add(*stream, positions)) {
    return;
  }
  if (!reversed) {
    return reply_entries(step.reply, *stream, positions);
  }
  step.reply.array(positions.size());
  stream->each_reversed(positions, [&](const auto& entry) { reply_entry(step.reply, entry); });
}

struct SetIdOptions {
  std::optional<std::uint64_t> entries_added;
  StreamId max_deleted_id;  // 0-0: unchanged
};

Result<SetIdOptions> parse_setid_options(const CallStep& step, StreamId last_id) {
  SetIdOptions options;
  for (std::size_t i = 2; i < step.count(); i += 2) {
    const bool has_value = i + 1 < step.count();
    if (has_value && same_word(step.arg(i), "ENTRIESADDED")) {
      const auto added = parse_integer(step.arg(i + 1));
      if (!added || *added < 0) {
        return added ? fail(ErrorCode::kGeneric, "entries_added must be positive")
                     : fail(ErrorCode::kNotInteger);
      }
      options.entries_added = static_cast<std::uint64_t>(*added);
    } else if (has_value && same_word(step.arg(i), "MAXDELETEDID")) {
      const auto id = parse_id(step.arg(i + 1));
      if (!id) {
        return std::unexpected(id.error());
      }
      if (last_id < *id) {
        return fail(ErrorCode::kGeneric,
                    "The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      }
      options.max_deleted_id = *id;
    } else {
      return fail(ErrorCode::kSyntax);
    }
  }
  return options;
}

}  // namespace
}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xadd(const CallStep& step) {
  using namespace streams;
  const auto options = parse_add_options(step, true);
  if (refused(step, options)) {
    return;
  }
  const auto rest = std::span(step.command.args.data(), step.count()).subspan(options->end);
  const auto requested = parse_requested_id(rest.empty() ? "*" : rest.front());
  if (refused(step, requested) || refused(step, check_trim(options->trim, true))) {
    return;
  }
  if (options->idempotency && requested->ms && !requested->seq) {
    return refuse(step, "syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
  }
  if (rest.size() < 3 || rest.size() % 2 == 0) {
    return refuse(step, "wrong number of arguments for 'xadd' command");
  }
  if (requested->ms == 0U && requested->seq == 0U) {
    return refuse(step, "The ID specified in XADD must be greater than 0-0");
  }
  const auto found = find_stream(step, step.arg(0));
  if (refused(step, found)) {
    return;
  }
  if (!*found && !options->creates) {
    return step.reply.nil();
  }
  const auto& idempotency = options->idempotency;
  const auto name = idempotency ? message_id(*idempotency, rest.subspan(1)) : Bytes();
  const auto message =
      idempotency ? std::optional(MessageKey{idempotency->producer, name}) : std::nullopt;
  // An explicit ID comes from a Redis server's replication stream, which has no duplicates.
  if (message && *found && !requested->ms) {
    if (const auto original = find_duplicate(step, **found, *message)) {
      return reply_id(step.reply, *original);
    }
  }
  const auto last = *found ? (*found)->header().last_id : kMinStreamId;
  const auto id = choose_id(*requested, last, step.table.clock_offset().to_system(step.now));
  if (refused(step, id)) {
    return;
  }
  const auto stream = append_entry(step, {*id, pack_fields(rest.subspan(1))}, message);
  trim_entries(step, stream, options->trim);
  reply_id(step.reply, *id);
}

void xtrim(const CallStep& step) {
  using namespace streams;
  const auto options = parse_add_options(step, false);
  const auto found = find_stream(step, step.arg(0));
  if (refused(step, options) || refused(step, check_trim(options->trim, false)) ||
      refused(step, found)) {
    return;
  }
  reply_count(step.reply, *found ? trim_entries(step, **found, options->trim) : 0);
}

void xdel(const CallStep& step) {
  using namespace streams;
  const auto found = find_stream(step, step.arg(0));
  if (refused(step, found)) {
    return;
  }
  const auto& stream = *found;
  if (!stream) {
    return step.reply.integer(0);
  }
  const auto ids = parse_ids(step, {1, step.count()});
  if (refused(step, ids)) {
    return;
  }
  std::size_t deleted = 0;
  for (const auto id : *ids) {
    if (stream->find(id)) {
      Change(step, step.arg(0), Change::kEntries).erase(id);
      ++deleted;
    }
  }
  if (deleted > 0) {
    notify(step, {kStreamEvents, "xdel", step.arg(0)});
  }
  reply_count(step.reply, deleted);
}

void xlen(const CallStep& step) {
  if (const auto entries = elements_of(step, step.arg(0), Type::kStream)) {
    streams::reply_count(step.reply, entries->size());
  }
}

void xrange(const CallStep& step) { streams::reply_range(step, false); }
void xrevrange(const CallStep& step) { streams::reply_range(step, true); }

void xsetid(const CallStep& step) {
  using namespace streams;
  const auto id = parse_id(step.arg(1));
  const auto options = id.and_then([&](StreamId last) { return parse_setid_options(step, last); });
  const auto stream = existing_stream(step, step.arg(0));
  if (refused(step, options) || refused(step, stream)) {
    return;
  }
  const auto header = stream->header();
  if (*id < header.max_deleted_id) {
    return refuse(step, "The ID specified in XSETID is smaller than current max_deleted_entry_id");
  }
  if (*id < header.newest_id) {
    return refuse(step, "The ID specified in XSETID is smaller than the target stream top item");
  }
  const auto added = options->entries_added.value_or(header.entries_added);
  if (added < stream->size()) {
    return refuse(step,
                  "The entries_added specified in XSETID is smaller than the target stream length");
  }
  const auto deleted =
      options->max_deleted_id == kMinStreamId ? header.max_deleted_id : options->max_deleted_id;
  Change(step, step.arg(0), Change::kEntries).set_history(*id, deleted, added);
  notify(step, {kStreamEvents, "xsetid", step.arg(0)});
  step.reply.status("OK");
}

}  // namespace kvorum::kv::calls
