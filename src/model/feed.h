// The definition of a change feed: a stream to which a partition appends each change of its keys
// (kv/commands/streams/feed.h).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum {

// Stored as the bits of FeedDefinition::events.
enum class FeedEvent : std::uint8_t { kPut = 1, kDel = 2, kExpired = 4, kEvicted = 8 };
inline constexpr std::array kFeedEvents{FeedEvent::kPut, FeedEvent::kDel, FeedEvent::kExpired,
                                        FeedEvent::kEvicted};
inline constexpr std::uint8_t kAllFeedEvents = 15;

// As in an entry, and after EVENTS.
ByteView name_of(FeedEvent event);

// Of MAXBYTES.
inline constexpr std::uint64_t kMinFeedBytes = std::uint64_t{1} << 10;
inline constexpr std::uint64_t kDefaultFeedBytes = std::uint64_t{16} << 20;
inline constexpr std::uint64_t kMaxFeedBytes = std::uint64_t{256} << 20;
// Every write is compared with every prefix.
inline constexpr std::size_t kMaxFeedPrefixes = 256;

struct FeedDefinition {
  std::vector<Bytes> prefixes = {};  // empty: all keys
  std::uint8_t events = kAllFeedEvents;
  bool has_values = false;
  std::uint64_t max_bytes = kDefaultFeedBytes;

  bool has(FeedEvent event) const { return (events & static_cast<std::uint8_t>(event)) != 0; }
  bool covers(ByteView key) const;
  bool operator==(const FeedDefinition&) const = default;
};

struct FeedRequest {
  FeedDefinition definition;
  bool is_per_partition = false;  // PARTITION
  bool has_max_bytes = false;
};

// Parses the arguments of Op::kCreateFeed. The node logs the resulting max_bytes as
// Command::number, and replicas pass that back, so that the log does not depend on size units.
Result<FeedRequest> parse_feed_request(std::span<const ByteView> args,
                                       std::optional<std::uint64_t> logged_max_bytes = {});

// As it is stored.
Bytes encode_feed(const FeedDefinition& definition);
std::optional<FeedDefinition> decode_feed(ByteView bytes);

}  // namespace kvorum
