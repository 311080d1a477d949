#include "model/feed.h"

#include <algorithm>
#include <bit>

#include "base/codec.h"

namespace kvorum {

ByteView name_of(FeedEvent event) {
  constexpr std::array<ByteView, kFeedEvents.size()> kNames{"put", "del", "expired", "evicted"};
  return kNames[static_cast<std::size_t>(std::countr_zero(static_cast<unsigned>(event)))];
}

bool FeedDefinition::covers(ByteView key) const {
  return prefixes.empty() ||
         std::ranges::any_of(prefixes, [key](ByteView prefix) { return key.starts_with(prefix); });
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
  const auto values = reader.fixed<std::uint8_t>();
  definition.has_values = values == 1;
  definition.max_bytes = reader.varint();
  while (reader.ok() && !reader.rest().empty() && definition.prefixes.size() < kMaxFeedPrefixes) {
    definition.prefixes.emplace_back(reader.bytes());
  }
  if (!reader.done() || definition.events == 0 || definition.events > kAllFeedEvents ||
      values > 1 || definition.max_bytes < kMinFeedBytes || definition.max_bytes > kMaxFeedBytes) {
    return std::nullopt;
  }
  return definition;
}

}  // namespace kvorum
