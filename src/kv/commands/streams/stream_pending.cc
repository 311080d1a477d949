// XACK, XNACK and XPENDING.
#include "base/ascii.h"
#include "base/shown_text.h"
#include "kv/base/number.h"
#include "kv/commands/streams/stream_call.h"

namespace kvorum::kv::streams {
namespace {

struct PendingQuery {
  std::int64_t min_idle_ms = 0;
  IdRange range;
  std::size_t count = 0;
  std::optional<ByteView> consumer;
};

Result<PendingQuery> parse_pending_query(const CallStep& step) {
  if (step.count() < 5 || step.count() > 8) {
    return fail(ErrorCode::kSyntax);
  }
  const bool has_idle = same_word(step.arg(2), "IDLE");
  const auto min_idle_ms = has_idle ? parse_integer(step.arg(3)) : 0;
  const std::size_t start = has_idle ? 4 : 2;
  if (!min_idle_ms || step.count() < start + 3) {
    return fail(min_idle_ms ? ErrorCode::kSyntax : ErrorCode::kNotInteger);
  }
  const auto count = parse_count(step.arg(start + 2));
  const auto range = parse_range(step.arg(start), step.arg(start + 1));
  if (!count || !range) {
    return std::unexpected(count ? range.error() : count.error());
  }
  return PendingQuery{*min_idle_ms, *range, *count,
                      start + 3 < step.count() ? std::optional(step.arg(start + 3)) : std::nullopt};
}

void reply_pending_summary(ReplyWriter& reply, const Stream& stream, const ConsumerGroup& group) {
  const auto all = stream.pending(group);
  reply.array(4);
  reply_count(reply, all.size());
  if (all.size() == 0) {
    reply.nil();
    reply.nil();
    return reply.nil_array();
  }
  reply_id(reply, stream.pending_at(group, all.first).id);
  reply_id(reply, stream.pending_at(group, all.end - 1).id);
  std::vector<std::pair<ByteView, std::size_t>> owners;
  for (const auto& consumer : stream.consumers(group)) {
    if (const auto count = stream.pending(group, consumer).size(); count > 0) {
      owners.emplace_back(consumer.name, count);
    }
  }
  reply.array(owners.size());
  for (const auto& [name, count] : owners) {
    reply.array(2);
    reply.bulk(name);
    reply.bulk(std::to_string(count));
  }
}

// The trial of a read runs at an earlier time than the read. Fewer entries are idle then, so the
// trial scans at least as far, and finds all cold chunks that the read needs.
void reply_pending_range(const CallStep& step, const Stream& stream, const ConsumerGroup& group,
                         const PendingQuery& query) {
  Span positions;
  if (!query.consumer) {
    positions = stream.pending(group, query.range);
  } else if (const auto consumer = stream.consumer(group, *query.consumer)) {
    positions = stream.pending(group, *consumer, query.range);
  }
  if (!ReplySize(step).add(std::min(positions.size(), query.count))) {
    return;
  }
  std::vector<PendingEntry> found;
  for (auto at = positions.first; at < positions.end && found.size() < query.count; ++at) {
    const auto pending = stream.pending_at(group, at);
    if (pending.consumer == PendingEntry::kReleased ||
        elapsed_ms(step, pending.delivered_ms) >= query.min_idle_ms) {
      found.push_back(pending);
    }
  }
  step.reply.array(found.size());
  auto owner = PendingEntry::kReleased;  // it has no name
  ByteView owner_name;
  for (const auto& pending : found) {
    work::charge(work::kLookupNs);
    if (std::exchange(owner, pending.consumer) != pending.consumer) {
      owner_name = stream.owner(group, pending);
    }
    step.reply.array(4);
    reply_id(step.reply, pending.id);
    step.reply.bulk(owner_name);
    const bool is_released = pending.consumer == PendingEntry::kReleased;
    step.reply.integer(is_released ? -1 : elapsed_ms(step, pending.delivered_ms));
    reply_count(step.reply, pending.deliveries);
  }
}

struct ReleaseOptions {
  Span ids;                                 // positions of arguments
  bool undoes_delivery = false;             // SILENT
  std::optional<std::uint64_t> deliveries;  // FATAL or RETRYCOUNT
  bool force = false;
};

Result<ReleaseOptions> parse_release(const CallStep& step) {
  const auto mode = upper(step.arg(2));
  if (mode != "SILENT" && mode != "FAIL" && mode != "FATAL") {
    return fail(ErrorCode::kGeneric, "mode must be SILENT, FAIL, or FATAL");
  }
  ReleaseOptions options;
  options.undoes_delivery = mode == "SILENT";
  if (mode == "FATAL") {
    options.deliveries = INT64_MAX;
  }
  for (std::size_t i = 3; i < step.count(); ++i) {
    if (same_word(step.arg(i), "IDS") && i + 1 < step.count()) {
      const auto count = parse_integer(step.arg(++i)).value_or(0);
      if (count < 1 || static_cast<std::size_t>(count) >= step.count() - i) {
        return fail(
            ErrorCode::kGeneric, "{}",
            count < 1 ? "numids must be a positive integer" : "number of IDs doesn't match numids");
      }
      options.ids = {i + 1, i + 1 + static_cast<std::size_t>(count)};
      i = options.ids.end - 1;
    } else if (same_word(step.arg(i), "FORCE")) {
      options.force = true;
    } else if (!same_word(step.arg(i), "RETRYCOUNT") || i + 1 == step.count()) {
      return fail(ErrorCode::kGeneric, "Unrecognized XNACK option '{}'", printable(step.arg(i)));
    } else if (const auto retries = parse_integer(step.arg(++i)); !retries || *retries < 0) {
      return retries ? fail(ErrorCode::kGeneric, "Invalid RETRYCOUNT value, must be >= 0")
                     : fail(ErrorCode::kNotInteger);
    } else {
      options.deliveries = static_cast<std::uint64_t>(*retries);
    }
  }
  if (options.ids.size() == 0) {
    return fail(ErrorCode::kGeneric, "syntax error, expected IDS keyword");
  }
  return options;
}

}  // namespace
}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xack(const CallStep& step) {
  using namespace streams;
  const auto found = find_stream(step, step.arg(0));
  if (refused(step, found)) {
    return;
  }
  const auto group = *found ? (*found)->group(step.arg(1)) : std::nullopt;
  if (!group) {
    return step.reply.integer(0);
  }
  const auto ids = parse_ids(step, {2, step.count()});
  if (refused(step, ids)) {
    return;
  }
  Change stream(step, step.arg(0), Change::kGroups);
  std::size_t acknowledged = 0;
  for (const auto id : *ids) {
    acknowledged += stream.erase_pending(*group, id) ? 1 : 0;
  }
  reply_count(step.reply, acknowledged);
}

void xnack(const CallStep& step) {
  using namespace streams;
  const auto found = existing_group(step, step.arg(0), step.arg(1));
  const auto options = parse_release(step);
  const auto ids = options.and_then([&](const auto& valid) { return parse_ids(step, valid.ids); });
  if (refused(step, found) || refused(step, ids)) {
    return;
  }
  if (options->force && is_at_group_limit(step, step.arg(0))) {
    return step.reply.error(group_limit_error());
  }
  Change stream(step, step.arg(0), Change::kGroups);
  std::size_t released = 0;
  for (const auto id : *ids) {
    work::charge(work::kKeyChangeNs);
    const auto pending = stream.find_pending(found->group, id);
    if (pending || (options->force && stream.find(id))) {
      auto deliveries = pending ? pending->deliveries : 0;
      deliveries -= options->undoes_delivery && deliveries > 0 ? 1 : 0;
      stream.put_pending(
          found->group, {id, PendingEntry::kReleased, 0, options->deliveries.value_or(deliveries)});
      ++released;
    }
  }
  reply_count(step.reply, released);
}

void xpending(const CallStep& step) {
  using namespace streams;
  const bool summary = step.count() == 2;
  const auto query = summary ? PendingQuery() : parse_pending_query(step);
  const auto found = existing_group(step, step.arg(0), step.arg(1));
  if (refused(step, query) || refused(step, found)) {
    return;
  }
  summary ? reply_pending_summary(step.reply, found->stream, found->group)
          : reply_pending_range(step, found->stream, found->group, *query);
}

}  // namespace kvorum::kv::calls
