// A range of keys in byte order, page by page: GET /v1/kv.
#include <algorithm>

#include "base/checksum.h"
#include "front/api_json.h"
#include "front/http_range.h"
#include "front/json_value.h"

namespace kvorum::front {
namespace {

// "k", a checksum, and the key in Base64 for URLs (RFC 4648, 5). It is never a number.
Bytes encode_list_cursor(ByteView key) {
  auto text = base64(key);
  std::erase(text, '=');
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return fmt::format("k{:08x}{}", static_cast<std::uint32_t>(checksum(key)), text);
}

Result<Bytes> decode_list_cursor(ByteView cursor) {
  Bytes text(cursor.substr(std::min(cursor.size(), encode_list_cursor({}).size())));
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  text.append((4 - text.size() % 4) % 4, '=');
  auto key = from_base64(text);
  if (!key || encode_list_cursor(*key) != cursor) {
    return fail(ErrorCode::kInvalidCursor, "invalid cursor: pass that of the previous page");
  }
  return std::move(*key);
}

// The options of KV.RANGE. An empty bound is no bound, and the cursor 0 is the first page.
Result<Words> parse_list_range(const HttpTarget& target) {
  const auto limit = target.number("limit", 1, kMaxPageItems, kDefaultPageItems);
  if (!limit) {
    return std::unexpected(limit.error());
  }
  Words options{"COUNT", std::to_string(*limit)};
  auto from = target.text("from");
  const auto before = target.text("before");
  if (!before.empty() && from > before) {
    return fail(ErrorCode::kGeneric, "invalid range: from is greater than before");
  }
  if (const auto* cursor = target.find("cursor"); cursor != nullptr && *cursor != "0") {
    const auto after = decode_list_cursor(*cursor);
    if (!after) {
      return std::unexpected(after.error());
    }
    if (*after < from || (!before.empty() && *after > before)) {
      return fail(ErrorCode::kInvalidCursor, "invalid cursor: it is outside the range");
    }
    options.insert(options.end(), {"AFTER", *after});
    from = {};
  }
  for (const auto& [option, key] :
       {std::pair{"PREFIX", target.text("prefix")}, {"FROM", from}, {"BEFORE", before}}) {
    if (!key.empty()) {
      options.insert(options.end(), {option, Bytes(key)});
    }
  }
  return options;
}

class ListExchange final : public RangeExchange {
 public:
  ListExchange(Ask ask, Words range, bool has_values)
      : RangeExchange(std::move(ask)), range_(std::move(range)), has_values_(has_values) {}

  // Before begin().
  void add_position(Bytes feed, ByteView prefix) {
    feed_ = std::move(feed);
    prefix_ = prefix;
  }

  // The position is read first, so a watch from it can repeat a change, but misses none.
  Step begin() override {
    auto commands = feed_ ? feed_queries(ask(), *feed_) : std::vector<Words>();
    commands.push_back(range_command(range_));
    return commands;
  }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    if (feed_ && position_.empty()) {
      auto position = feed_position(replies, *feed_, prefix_);
      if (!position) {
        return error_response(position.error());
      }
      position_ = std::move(*position);
    }
    return RangeExchange::answered(std::move(replies));
  }

 private:
  Step on_page(std::optional<Bytes> cursor) override {
    if (cursor) {
      cursor_ = encode_list_cursor(*cursor);
    }
    if (feed_) {
      std::erase(keys_, *feed_);  // it reports no changes of itself
    }
    return keys_.empty() || !has_values_ ? on_values({}) : read_values();
  }

  HttpResponse on_values(const std::vector<wire::Reply>& values) const override {
    return object_response(200, [&](JsonWriter& json) {
      json.key("items").begin_array();
      for (std::size_t i = 0; i < keys_.size(); ++i) {
        if (has_values_ && values[i].is_nil()) {
          continue;  // deleted in between
        }
        write_field(json.begin_object(), "key", keys_[i]);
        if (has_values_ && values[i].type == wire::Reply::Type::kBulk) {
          write_field(json, "value", values[i].text);
        } else if (has_values_) {
          json.raw(json_value(values[i]));
        }
        json.end_object();
      }
      json.end_array().member("cursor", cursor_);
      if (feed_) {
        json.member("position", position_);
      }
    });
  }

  Words range_;
  bool has_values_;
  std::optional<Bytes> feed_;
  Bytes prefix_;
  Bytes position_;
  std::optional<Bytes> cursor_;  // of the next page
};

}  // namespace

Routed list_exchange(const HttpRequest& request, const HttpTarget& target) {
  constexpr ByteView kQuery[] = {"prefix", "from", "before", "limit", "cursor", "values", "feed"};
  auto ask = parse_ask(request, target, kQuery);
  auto range = parse_list_range(target);
  if (!ask || !range) {
    return error_response(ask ? range.error() : ask.error());
  }
  const auto* values = target.find("values");
  if (values != nullptr && *values != "true" && *values != "false") {
    return error_response(400, "ERR", "values must be true or false");
  }
  const auto* feed = target.find("feed");
  if (const auto level = feed != nullptr ? require_current_level(*ask) : Result<void>(); !level) {
    return error_response(level.error());
  }
  auto exchange = std::make_unique<ListExchange>(std::move(*ask), std::move(*range),
                                                 values == nullptr || *values == "true");
  if (feed != nullptr) {
    exchange->add_position(*feed, target.text("prefix"));
  }
  return exchange;
}

}  // namespace kvorum::front
