// The TTLs of hash fields. A hash that has any is kept in chunks, however small it is, and its
// second sequence is a sorted map with two records for each such field:
//
//   'd' deadline(u64, big-endian) field   nothing
//   'f' field                             deadline(u64, big-endian)
//
// The first name of the map is always in memory, and it holds the earliest deadline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/time.h"
#include "kv/storage/large.h"

namespace kvorum::kv {

class Table;
struct Spot;

// The latest deadline that an RDB file can hold.
inline constexpr std::int64_t kMaxFieldDeadlineMs = (std::int64_t{1} << 48) - 1;
// Each log entry removes at most this many fields, which limits the cold data that it needs.
// Replicas must agree on it. An entry that leaves due fields applies no commands.
inline constexpr std::size_t kMaxFieldsExpiredPerEntry = 8192;

class FieldTtls {
 public:
  // Null, or another type, counts as a hash without TTLs.
  explicit FieldTtls(const Large* hash)
      : map_(hash != nullptr && is_map(hash->type()) && hash->names_.size() > 0 ? &hash->names_
                                                                                : nullptr) {}

  bool empty() const { return map_ == nullptr; }
  std::size_t bytes() const { return empty() ? 0 : map_->sums().bytes; }
  std::optional<WallMs> of(ByteView field) const;
  // Reads no cold data and never yields. There must be a TTL.
  WallMs earliest() const;
  // The earliest ones first.
  std::vector<Bytes> due(WallMs now, std::size_t limit) const;

  // Without a deadline, it removes the field's TTL.
  static void set(Large& hash, ByteView field, std::optional<WallMs> deadline);

 private:
  const Chunks* map_;
};

// Removes the fields that are due, before the commands of an entry run.
void expire_fields(Table& table, WallMs now, Version version);
// For legacy::overtakes_due_fields(): removes those of these fields that are still due, so that a
// write never acts on one. Returns whether there were any.
bool expire_named_fields(Table& table, const Spot& spot, std::span<const ByteView> names,
                         WallMs now, Version version);

}  // namespace kvorum::kv
