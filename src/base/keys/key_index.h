// Sorted copies of the keys in those ranges of a table that reads have asked for
// (docs/internals/ranges.md). It is a cache: any range may be dropped between two calls. No call
// yields, so a suspended fiber never points into it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/keys/key_range.h"
#include "base/keys/sorted_keys.h"
#include "base/time.h"

namespace kvorum {

class KeyIndex {
 public:
  static constexpr std::size_t kMaxRanges = 16;
  // What shrink() leaves of a range: enough for any page.
  static constexpr std::size_t kMinRangeBytes = 2 * KeyPage::kMaxBytes;
  // SCAN and KEYS use the index for a prefix with at most so many keys. They start one after so
  // many reads within the window.
  static constexpr std::size_t kMaxScanKeys = 1000;
  static constexpr unsigned kScansPerIndex = 3;
  static constexpr Duration kScanWindow = std::chrono::minutes(1);

  using Filter = std::function<bool(ByteView key)>;
  using Visit = std::function<void(ByteView key)>;
  // Visits the keys of the table's next slice, and advances the position, which starts at 0.
  // Returns true at the end of the table.
  using Pass = std::function<bool(std::uint64_t& position, const Visit& visit)>;

  // The table reports every key that it gains or loses.
  void add(ByteView key);
  void remove(ByteView key);

  // Up to `count` keys that pass the filter, if there is one. It examines no more keys than fit a
  // page. Returns nothing unless the index has that part of the range.
  std::optional<KeyPage> page(const KeyRange& range, std::size_t count, const Filter& filter = {});
  // Starts to index a range for which page() has returned nothing, unless that is under way.
  void request(const KeyRange& range);
  // For SCAN and KEYS: all keys with the prefix, if they are indexed and few.
  std::optional<std::vector<Bytes>> scan(ByteView prefix, std::size_t table_keys);

  bool is_building() const;
  // Adds one slice to the first unfinished range, and returns whether that is complete now.
  bool build(const Pass& pass);
  // Drops the ranges that no read has used for so long.
  void expire(Instant now, Duration idle);
  // Cuts each range down to kMinRangeBytes, from where it was last read.
  void shrink();

  bool empty() const { return ranges_.empty() && scans_.empty(); }
  std::size_t ranges() const { return ranges_.size(); }
  std::size_t memory_bytes() const;

 private:
  struct Indexed {
    KeyRange range;
    Bytes read_from;
    SortedKeys keys = {};
    std::optional<std::uint64_t> position = 0;  // of its pass over the table; none: complete
    Instant used_at = Instant::max();           // max: since the last expire()
  };

  bool is_building(ByteView key) const;

  std::vector<Indexed> ranges_;
  std::map<Bytes, unsigned> scans_;  // that found no index, by the prefix that would be indexed
  Instant scans_since_ = Instant::max();
};

}  // namespace kvorum
