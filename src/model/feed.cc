#include "model/feed.h"

#include <algorithm>
#include <bit>

#include "base/ascii.h"
#include "base/codec.h"
#include "base/shown_text.h"
#include "base/units.h"

namespace kvorum {
namespace {

Result<std::uint8_t> parse_feed_events(ByteView list) {
  std::uint8_t events = 0;
  for (std::size_t at = 0; at <= list.size();) {
    const auto name = list.substr(at, list.find(',', at) - at);
    const auto event = std::ranges::find(kFeedEvents, lower(name),
                                         [](FeedEvent one) { return Bytes(name_of(one)); });
    if (event == kFeedEvents.end()) {
      return fail(ErrorCode::kGeneric, "unknown event '{}'; use put, del, expired or evicted",
                  printable(name));
    }
    events |= static_cast<std::uint8_t>(*event);
    at += name.size() + 1;
  }
  return events;
}

}  // namespace

ByteView name_of(FeedEvent event) {
  constexpr std::array<ByteView, kFeedEvents.size()> kNames{"put", "del", "expired", "evicted"};
  return kNames[static_cast<std::size_t>(std::countr_zero(static_cast<unsigned>(event)))];
}

bool FeedDefinition::covers(ByteView key) const {
  return prefixes.empty() ||
         std::ranges::any_of(prefixes, [key](ByteView prefix) { return key.starts_with(prefix); });
}

Result<FeedRequest> parse_feed_request(std::span<const ByteView> args,
                                       std::optional<std::uint64_t> logged_max_bytes) {
  FeedRequest request;
  auto& definition = request.definition;
  for (std::size_t i = 2; i < args.size(); ++i) {
    const bool has_value = i + 1 < args.size();
    if (same_word(args[i], "VALUES")) {
      definition.has_values = true;
    } else if (same_word(args[i], "PARTITION")) {
      request.is_per_partition = true;
    } else if (has_value && same_word(args[i], "PREFIX")) {
      definition.prefixes.emplace_back(args[++i]);
    } else if (has_value && same_word(args[i], "EVENTS")) {
      const auto events = parse_feed_events(args[++i]);
      if (!events) {
        return std::unexpected(events.error());
      }
      definition.events = *events;
    } else if (has_value && same_word(args[i], "MAXBYTES")) {
      definition.max_bytes = parse_size(args[++i], {.redis_units = true}).value_or(0);
      request.has_max_bytes = true;
    } else {
      return fail(ErrorCode::kSyntax);
    }
    if (definition.prefixes.size() > kMaxFeedPrefixes) {
      return fail(ErrorCode::kGeneric, "a feed can have at most {} prefixes", kMaxFeedPrefixes);
    }
  }
  definition.max_bytes = logged_max_bytes.value_or(definition.max_bytes);
  if (definition.max_bytes < kMinFeedBytes || definition.max_bytes > kMaxFeedBytes) {
    return fail(ErrorCode::kGeneric, "MAXBYTES must be a size from 1kb to 256mb");
  }
  return request;
}

// events(u8) values(u8) max_bytes(varint), then each prefix with its length.
Bytes encode_feed(const FeedDefinition& definition) {
  Bytes bytes;
  put_fixed(bytes, definition.events);
  put_fixed(bytes, static_cast<std::uint8_t>(definition.has_values));
  put_varint(bytes, definition.max_bytes);
  for (const auto& prefix : definition.prefixes) {
    put_bytes(bytes, prefix);
  }
  return bytes;
}

std::optional<FeedDefinition> decode_feed(ByteView bytes) {
  Reader reader(bytes);
  FeedDefinition definition;
  definition.events = reader.fixed<std::uint8_t>();
  definition.has_values = reader.fixed<std::uint8_t>() != 0;
  definition.max_bytes = reader.varint();
  while (reader.ok() && !reader.rest().empty()) {
    definition.prefixes.emplace_back(reader.bytes());
  }
  return reader.done() ? std::optional(std::move(definition)) : std::nullopt;
}

}  // namespace kvorum
