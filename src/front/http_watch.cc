// A long poll on a change feed: GET /v1/watch.
#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "base/words.h"
#include "front/api_json.h"
#include "front/http_exchange.h"
#include "model/feed.h"
#include "model/levels/level.h"

namespace kvorum::front {
namespace {

constexpr std::size_t kDefaultWaitMs = 30'000;
constexpr std::size_t kMaxWaitMs = 600'000;

Error no_such_feed() {
  return {ErrorCode::kNoSuchKey, "no such feed: create it with KV.FEED CREATE"};
}

// XREAD also takes times, 0-0 and the highest ID, for which it would not report every gap.
bool is_entry_id(ByteView text) {
  const auto ms = parse_number<std::int64_t>(take_until(text, '-'));
  return ms && *ms > 0 && parse_number<std::uint64_t>(text);
}

struct Watch {
  Bytes feed;
  std::optional<Bytes> prefix;
  Bytes after;  // empty: from the newest entry on
  std::size_t limit = 0;
  std::size_t wait_ms = 0;
};

// It checks the feed before it blocks, because XREAD would also wait on a key that is no feed.
// Events that are already there take only that first step. While it blocks, the node skips the
// entries of other prefixes (node/features/blocking/feed_watch.h).
class WatchExchange final : public Exchange {
 public:
  WatchExchange(Ask ask, Watch watch) : Exchange(std::move(ask)), watch_(std::move(watch)) {}

  bool one_step() const override { return false; }
  std::optional<ByteView> watched_prefix() const override {
    return blocks_ ? std::optional(prefix()) : std::nullopt;
  }

  Step begin() override {
    auto commands = feed_queries(ask(), watch_.feed);
    if (!watch_.after.empty()) {
      commands.push_back(read_command({"XREAD"}));
    }
    return commands;
  }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [read, error] = replies.back();
    if (!blocks_) {
      auto newest = feed_position(replies, watch_.feed, watch_.prefix);
      if (!newest) {
        return error_response(newest.error());
      }
      if (watch_.after.empty()) {
        watch_.after = std::move(*newest);
        return block();
      }
    }
    if (error) {
      return error_response(*error);
    }
    std::span<const wire::Reply> entries;
    if (!read.elements.empty()) {
      entries = read.elements.front().elements.at(1).elements;
    }
    for (const auto& entry : entries) {
      const auto& event = wire::field_of(entry.elements.at(1), "event").text;
      if (event == "start" || event == "end") {
        return error_response(event == "end" ? no_such_feed() : Error{ErrorCode::kGap, {}});
      }
    }
    if (!entries.empty()) {
      watch_.after = entries.back().elements.at(0).text;
    }
    const auto is_event = [this](const wire::Reply& entry) { return has_prefix(entry); };
    return blocks_ || std::ranges::any_of(entries, is_event) ? Step(respond(entries)) : block();
  }

 private:
  ByteView prefix() const { return watch_.prefix ? ByteView(*watch_.prefix) : ByteView(); }

  // An entry is [id, [field, value, ...]]. One without fields reports only the position.
  bool has_prefix(const wire::Reply& entry) const {
    const auto& fields = entry.elements.at(1);
    return !fields.elements.empty() && wire::field_of(fields, "key").text.starts_with(prefix());
  }

  Words read_command(Words command) const {
    command.insert(command.end(),
                   {"COUNT", std::to_string(watch_.limit), "STREAMS", watch_.feed, watch_.after});
    return at_level(std::move(command));
  }

  // Also for wait_ms=0: only a blocking read reports a position beyond the feed's end as a gap.
  Step block() {
    blocks_ = true;
    const auto wait_ms = std::max<std::size_t>(watch_.wait_ms, 1);
    return std::vector<Words>{read_command({"XREAD", "BLOCK", std::to_string(wait_ms)})};
  }

  HttpResponse respond(std::span<const wire::Reply> entries) const {
    return object_response(200, [&](JsonWriter& json) {
      json.key("events").begin_array();
      for (const auto& entry : entries) {
        if (has_prefix(entry)) {
          write_event(entry.elements.at(1), json);
        }
      }
      json.end_array().member("position", watch_.after);
    });
  }

  static void write_event(const wire::Reply& fields, JsonWriter& json) {
    json.begin_object();
    for (std::size_t i = 0; i + 1 < fields.elements.size(); i += 2) {
      write_field(json, fields.elements[i].text, fields.elements[i + 1].text);
    }
    json.end_object();
  }

  Watch watch_;
  bool blocks_ = false;
};

}  // namespace

Result<void> require_current_level(Ask& ask) {
  if (ask.level.empty()) {
    ask.level = "linearizable";
  }
  return parse_level(ask.level).and_then([](const Level& level) -> Result<void> {
    if (level.kind != LevelKind::kLinearizable && level.kind != LevelKind::kLease) {
      return fail(ErrorCode::kLevel, "feed= needs the level linearizable or lease");
    }
    return {};
  });
}

// KV.FEED INFO also has the newest ID, but XREVRANGE checks the permission to read the feed. If
// the feed is replaced between the two, that ID gets -GAP.
std::vector<Words> feed_queries(const Ask& ask, const Bytes& feed) {
  return {{"KV.FEED", "NAMES", feed},
          {"KV.AT", ask.level, "XREVRANGE", feed, "+", "-", "COUNT", "1"},
          {"KV.AT", ask.level, "KV.FEED", "INFO"}};
}

Result<Bytes> feed_position(std::span<const ReplyTree::Taken> replies, ByteView feed,
                            std::optional<ByteView> prefix) {
  if (const auto partitions = replies[0].reply.elements.size(); partitions > 1) {
    return fail(ErrorCode::kGeneric,
                "feed= needs a keyspace with one partition, and this one has {}: there is one feed "
                "per partition, and the feeds have no common position",
                partitions);
  }
  if (const auto* error = first_error(replies.first(3))) {
    return std::unexpected(error->code == ErrorCode::kWrongType ? no_such_feed() : *error);
  }
  const auto& newest = replies[1].reply.elements;
  const auto& feeds = replies[2].reply.elements;
  if (newest.empty() || feeds.empty() || wire::field_of(feeds.front(), "key").text != feed) {
    return std::unexpected(no_such_feed());
  }
  if (wire::field_of(feeds.front(), "events").elements.size() < kFeedEvents.size()) {
    return fail(ErrorCode::kGeneric, "the feed omits some events: create it without EVENTS");
  }
  const auto& covered = wire::field_of(feeds.front(), "prefixes").elements;
  const auto covers = [&prefix](const wire::Reply& one) { return prefix->starts_with(one.text); };
  if (prefix && !covered.empty() && std::ranges::none_of(covered, covers)) {
    return fail(ErrorCode::kGeneric,
                "the feed omits keys with this prefix: prefix= must start with one of the feed's "
                "prefixes, which KV.FEED INFO lists");
  }
  return newest.front().elements.at(0).text;
}

Routed watch_exchange(const HttpRequest& request, const HttpTarget& target) {
  constexpr ByteView kQuery[] = {"feed", "after", "prefix", "limit", "wait_ms"};
  auto ask = parse_ask(request, target, kQuery);
  if (!ask) {
    return error_response(ask.error());
  }
  if (const auto level = require_current_level(*ask); !level) {
    return error_response(level.error());
  }
  const auto* feed = target.find("feed");
  if (feed == nullptr) {
    return error_response(400, "ERR", "the request names no feed: /v1/watch?feed={key}");
  }
  const auto* after = target.find("after");
  if (after != nullptr && !is_entry_id(*after)) {
    return error_response(400, "ERR", "after must be the position from a listing or a watch");
  }
  const auto limit = target.number("limit", 1, kMaxPageItems, kDefaultPageItems);
  const auto wait_ms = target.number("wait_ms", 0, kMaxWaitMs, kDefaultWaitMs);
  if (!limit || !wait_ms) {
    return error_response(limit ? wait_ms.error() : limit.error());
  }
  const auto* prefix = target.find("prefix");
  return std::make_unique<WatchExchange>(
      std::move(*ask), Watch{.feed = *feed,
                             .prefix = prefix == nullptr ? std::nullopt : std::optional(*prefix),
                             .after = after == nullptr ? Bytes() : *after,
                             .limit = *limit,
                             .wait_ms = *wait_ms});
}

}  // namespace kvorum::front
