// XCLAIM and XAUTOCLAIM.
#include "base/ascii.h"
#include "base/shown_text.h"
#include "kv/base/number.h"
#include "kv/commands/streams/stream_call.h"

namespace kvorum::kv::streams {
namespace {

constexpr std::size_t kAttemptsPerClaim = 10;
constexpr std::int64_t kMaxAutoclaimCount = INT64_MAX / 16;

struct ClaimOptions {
  std::int64_t min_idle_ms = 0;
  std::int64_t delivered_ms = 0;
  bool just_ids = false;
  // XCLAIM only.
  std::vector<StreamId> ids = {};
  std::int64_t deliveries = -1;  // negative: counted as usual
  bool force = false;
  StreamId last_delivered = {};
  // XAUTOCLAIM only.
  IdRange range = {};
  std::size_t count = 100;
};

// An option of XCLAIM at `i`, which moves to its last argument.
Result<void> parse_claim_option(const CallStep& step, std::size_t& i, ClaimOptions& options) {
  const auto name = upper(step.arg(i));
  const bool has_value = i + 1 < step.count();
  if (name == "FORCE" || name == "JUSTID") {
    (name == "FORCE" ? options.force : options.just_ids) = true;
    return {};
  }
  if (has_value && name == "LASTID") {
    return parse_id(step.arg(++i)).transform([&](StreamId id) { options.last_delivered = id; });
  }
  if (!has_value || (name != "IDLE" && name != "TIME" && name != "RETRYCOUNT")) {
    return fail(ErrorCode::kGeneric, "Unrecognized XCLAIM option '{}'", printable(step.arg(i)));
  }
  const auto value = parse_integer(step.arg(++i));
  if (!value) {
    return fail(ErrorCode::kGeneric, "Invalid {} option argument for XCLAIM", name);
  }
  const auto now = step.now.value();
  const auto offset = step.table.clock_offset();
  if (name == "RETRYCOUNT") {
    options.deliveries = *value;
  } else if (*value < 0 || *value > offset.to_system(step.now).value()) {
    options.delivered_ms = now;
  } else {
    options.delivered_ms = name == "IDLE" ? now - *value : offset.to_log_if_set(*value);
  }
  return {};
}

Result<ClaimOptions> parse_claim(const CallStep& step) {
  const auto min_idle_ms = parse_integer(step.arg(3));
  if (!min_idle_ms) {
    return fail(ErrorCode::kGeneric, "Invalid min-idle-time argument for XCLAIM");
  }
  ClaimOptions options{*min_idle_ms, step.now.value()};
  std::size_t i = 4;
  for (; i < step.count(); ++i) {
    const auto id = parse_stream_id(step.arg(i));
    if (!id) {
      break;
    }
    options.ids.push_back(*id);
  }
  for (; i < step.count(); ++i) {
    if (const auto parsed = parse_claim_option(step, i, options); !parsed) {
      return std::unexpected(parsed.error());
    }
  }
  return options;
}

Result<ClaimOptions> parse_autoclaim(const CallStep& step) {
  const auto min_idle_ms = parse_integer(step.arg(3));
  if (!min_idle_ms) {
    return fail(ErrorCode::kGeneric, "Invalid min-idle-time argument for XAUTOCLAIM");
  }
  const auto range = parse_range(step.arg(4), "+");
  if (!range) {
    return std::unexpected(range.error());
  }
  ClaimOptions options{*min_idle_ms, step.now.value()};
  options.range = *range;
  for (std::size_t i = 5; i < step.count(); ++i) {
    if (i + 1 < step.count() && same_word(step.arg(i), "COUNT")) {
      const auto count = parse_integer(step.arg(++i)).value_or(0);
      if (count < 1 || count > kMaxAutoclaimCount) {
        return fail(ErrorCode::kGeneric, "COUNT must be > 0");
      }
      options.count = static_cast<std::size_t>(count);
    } else if (same_word(step.arg(i), "JUSTID")) {
      options.just_ids = true;
    } else {
      return fail(ErrorCode::kSyntax);
    }
  }
  return options;
}

void reply_ids(ReplyWriter& reply, const std::vector<StreamId>& ids) {
  reply.array(ids.size());
  for (const auto id : ids) {
    reply_id(reply, id);
  }
}

bool reserve_listed(const CallStep& step, const Stream& stream, const ClaimOptions& options) {
  ReplySize size(step);
  return std::all_of(options.ids.begin(), options.ids.end(),
                     [&](StreamId id) { return size.add(stream, id); });
}

// Follows the scan of Claimer::claim_by_scan() without changing anything.
bool reserve_claimed(const CallStep& step, const FoundGroup& found, const ClaimOptions& options) {
  const auto& stream = found.stream;
  const auto scanned =
      first_n(stream.pending(found.group, options.range), kAttemptsPerClaim * options.count);
  ReplySize size(step);
  const bool drops_deleted = !claims_trimmed(step.table, step.arg(0), step.command);
  std::size_t listed = 0;
  for (auto at = scanned.first; at < scanned.end && listed < options.count; ++at) {
    const auto pending = stream.pending_at(found.group, at);
    if (elapsed_ms(step, pending.delivered_ms) >= options.min_idle_ms ||
        (drops_deleted && !stream.find(pending.id))) {
      ++listed;
      if (!size.add(stream, pending.id)) {
        return false;
      }
    }
  }
  return true;
}

// The average size of an entry limits the cold data that is fetched before the reply is measured.
bool reserve_scanned(const CallStep& step, const FoundGroup& found, const ClaimOptions& options) {
  const auto& stream = found.stream;
  const auto count = std::min(options.count, stream.pending(found.group, options.range).size());
  const auto average = stream.entry_bytes() / std::max<std::size_t>(stream.size(), 1);
  return ReplySize(step).add(count, std::min(count, stream.size()) * average) &&
         (!counts_exact_size(step.table) || options.just_ids ||
          ReplySize::surely_fits(step.table, count, stream.entry_bytes()) ||
          reserve_claimed(step, found, options));
}

Result<void> check_group_limit(const CallStep& step, const FoundGroup& found,
                               const ClaimOptions& options) {
  if (is_at_group_limit(step, step.arg(0)) &&
      (options.force || !found.stream.consumer(found.group, step.arg(2)))) {
    return std::unexpected(group_limit_error());
  }
  return {};
}

// Transfers pending entries to the command's consumer.
class Claimer {
 public:
  Claimer(const CallStep& step, const ConsumerGroup& group, const ClaimOptions& options)
      : step_(step),
        options_(options),
        stream_(step, step.arg(0), Change::kGroups),
        group_(group),
        consumer_(touch_consumer(step, stream_, group, step.arg(2))) {}

  void claim_listed() {
    group_.last_delivered = std::max(group_.last_delivered, options_.last_delivered);
    stream_.save(group_);
    for (const auto id : options_.ids) {
      const auto pending = stream_.find_pending(group_, id);
      if (is_dropped(id)) {
        stream_.erase_pending(group_, id);
      } else if (pending ? is_idle(*pending) : options_.force && stream_.find(id)) {
        claim(pending.value_or(PendingEntry{id}));
      }
    }
    stream_.save(group_, consumer_);
    reply_claimed();
  }

  void claim_by_scan() {
    auto rest = stream_.pending(group_, options_.range);
    std::vector<StreamId> deleted;
    for (auto attempts = std::min(kAttemptsPerClaim * options_.count, rest.size());
         attempts > 0 && claimed_.size() + deleted.size() < options_.count; --attempts) {
      const auto pending = stream_.pending_at(group_, rest.first++);
      if (is_dropped(pending.id)) {
        deleted.push_back(pending.id);
      } else if (is_idle(pending)) {
        claim(pending);
      }
    }
    const auto cursor = rest.size() > 0 ? stream_.pending_at(group_, rest.first).id : kMinStreamId;
    for (const auto id : deleted) {
      stream_.erase_pending(group_, id);
    }
    stream_.save(group_, consumer_);
    step_.reply.array(3);
    reply_id(step_.reply, cursor);
    reply_claimed();
    reply_ids(step_.reply, deleted);
  }

 private:
  bool is_dropped(StreamId id) const {
    return !claims_trimmed(step_.table, step_.arg(0), step_.command) && !stream_.find(id);
  }

  bool is_idle(const PendingEntry& pending) const {
    return elapsed_ms(step_, pending.delivered_ms) >= options_.min_idle_ms;
  }

  void claim(const PendingEntry& pending) {
    const auto deliveries = options_.deliveries >= 0
                                ? static_cast<std::uint64_t>(options_.deliveries)
                            : options_.just_ids ? pending.deliveries
                                                : next_delivery(step_, pending);
    stream_.put_pending(group_, {pending.id, consumer_.number, options_.delivered_ms, deliveries});
    consumer_.active_ms = step_.now.value();
    claimed_.push_back(pending.id);
  }

  void reply_claimed() const {
    options_.just_ids ? reply_ids(step_.reply, claimed_)
                      : reply_entries(step_.reply, stream_, claimed_);
  }

  const CallStep& step_;
  const ClaimOptions& options_;
  Change stream_;
  ConsumerGroup group_;
  Consumer consumer_;
  std::vector<StreamId> claimed_;
};

}  // namespace
}  // namespace kvorum::kv::streams

namespace kvorum::kv::calls {

void xclaim(const CallStep& step) {
  using namespace streams;
  const auto found = existing_group(step, step.arg(0), step.arg(1));
  const auto options = parse_claim(step);
  if (!refused(step, found) && !refused(step, options) &&
      !refused(step, check_group_limit(step, *found, *options)) &&
      reserve_listed(step, found->stream, *options)) {
    Claimer(step, found->group, *options).claim_listed();
  }
}

void xautoclaim(const CallStep& step) {
  using namespace streams;
  const auto options = parse_autoclaim(step);
  const auto found = existing_group(step, step.arg(0), step.arg(1));
  if (!refused(step, options) && !refused(step, found) &&
      !refused(step, check_group_limit(step, *found, *options)) &&
      reserve_scanned(step, *found, *options)) {
    Claimer(step, found->group, *options).claim_by_scan();
  }
}

}  // namespace kvorum::kv::calls
