// Stream IDs, and the part of a stream that is stored with its key.
#pragma once

#include <compare>
#include <cstdint>

namespace kvorum::kv {

struct StreamId {
  std::uint64_t ms = 0;
  std::uint64_t seq = 0;

  // Both wrap around.
  StreamId next() const { return {seq == UINT64_MAX ? ms + 1 : ms, seq + 1}; }
  StreamId previous() const { return {seq == 0 ? ms - 1 : ms, seq - 1}; }

  friend auto operator<=>(const StreamId&, const StreamId&) = default;
};
inline constexpr StreamId kMinStreamId{};
inline constexpr StreamId kMaxStreamId{UINT64_MAX, UINT64_MAX};

// Stored and digested byte for byte.
struct StreamHeader {
  StreamId last_id;    // new entries must be above it
  StreamId newest_id;  // of the last entry that still exists; 0-0 if there is none
  StreamId max_deleted_id;
  std::uint64_t entries_added = 0;
  std::uint64_t last_number = 0;  // assigned to a group or a consumer
};
static_assert(sizeof(StreamHeader) == 64);

}  // namespace kvorum::kv
