// A value as the RDB reader reports it, independent of its encoding.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace kvorum::rdb {

// kForeign is a type that kvorum does not have.
enum class Kind : std::uint8_t { kString, kList, kSet, kZset, kHash, kStream, kForeign };

struct Item {
  ByteView name;  // a field, a member, a list element or a whole string
  ByteView value = {};
  double score = 0;
  std::int64_t deadline_ms = 0;  // of a hash field; 0: none
};

struct EntryId {
  std::uint64_t ms = 0;
  std::uint64_t seq = 0;

  friend auto operator<=>(const EntryId&, const EntryId&) = default;
};

struct Pending {
  EntryId id;
  std::int64_t delivered_ms = 0;
  std::uint64_t deliveries = 0;
};

struct Consumer {
  Bytes name;
  std::int64_t seen_ms = 0;
  std::int64_t active_ms = -1;
  std::vector<Pending> pending = {};  // ascending
};

struct Group {
  Bytes name;
  EntryId last_delivered;
  std::uint64_t entries_read = UINT64_MAX;  // the maximum means unknown
  std::vector<Consumer> consumers = {};
};

// All of a stream except its entries.
struct StreamState {
  EntryId last_id = {};
  EntryId max_deleted_id = {};
  std::uint64_t entries_added = 0;
  std::vector<Group> groups = {};
};

struct ValueInfo {
  Kind kind = Kind::kString;
  std::uint64_t elements = 0;  // items or stream entries
  std::uint64_t bytes = 0;     // of all its strings, uncompressed
  std::uint64_t longest = 0;   // of those strings
  bool has_field_ttls = false;
  StreamState stream;
  // What kvorum cannot hold, such as "the array type". The rest is reported normally.
  std::string unsupported;
};

// Both are optional. Their arguments are valid only during the call.
struct Visitor {
  std::function<void(const Item&)> on_item = nullptr;
  std::function<void(EntryId, std::span<const ByteView> fields_and_values)> on_entry = nullptr;
};

}  // namespace kvorum::rdb
