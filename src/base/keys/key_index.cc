#include "base/keys/key_index.h"

#include <algorithm>
#include <utility>

#include "base/keys/key_prefix.h"
#include "base/mutant.h"

namespace kvorum {
namespace {

// "user:" for "user:42:", so that one index serves all users.
ByteView indexed_prefix(ByteView prefix) {
  const auto name = prefix_of_key(prefix).parent;
  return name.empty() ? prefix.substr(0, KeyPrefix::kMaxBytes) : name;
}

}  // namespace

void KeyIndex::add(ByteView key) {
  for (auto& one : ranges_) {
    if (one.range.contains(key) && !(one.position && KVORUM_MUTANT(kUnindexedWrite))) {
      one.keys.insert(key);
    }
  }
}

void KeyIndex::remove(ByteView key) {
  for (auto& one : ranges_) {
    if (one.range.contains(key) && !KVORUM_MUTANT(kIndexedDeletion)) {
      one.keys.erase(key);
    }
  }
}

std::optional<KeyPage> KeyIndex::page(const KeyRange& range, std::size_t count,
                                      const Filter& filter) {
  if (range.empty()) {
    return KeyPage();
  }
  for (auto& one : ranges_) {
    if (one.position || !one.range.contains(range.low)) {
      continue;
    }
    KeyPage page;
    std::size_t examined = 0;
    std::size_t bytes = 0;
    ByteView last;
    one.keys.each(range.low, [&](ByteView key) {
      if (range.high && key >= *range.high) {
        return false;
      }
      if (page.keys.size() == count || examined == KeyPage::kMaxKeys ||
          bytes >= KeyPage::kMaxBytes) {
        page.cursor = last;
        return false;
      }
      ++examined;
      bytes += key.size();
      last = key;
      if (!filter || filter(key)) {
        page.keys.emplace_back(key);
      }
      return true;
    });
    if (page.cursor || range.ends_within(one.range)) {
      one.read_from = range.low;
      one.used_at = Instant::max();
      return page;
    }
  }
  return std::nullopt;
}

void KeyIndex::request(const KeyRange& range) {
  if (is_building(range.low)) {
    return;
  }
  // The read has reached their ends.
  std::erase_if(ranges_, [&](const Indexed& one) { return one.range.contains(range.low); });
  auto prefix = indexed_prefix(range.prefix);
  if (ranges_.size() == kMaxRanges) {
    const auto idlest = std::ranges::min_element(ranges_, {}, [](const Indexed& one) {
      return std::pair(one.position.has_value(), one.used_at);
    });
    if (idlest->position) {
      return;  // the caller asks again when one is complete
    }
    ranges_.erase(idlest);
    prefix = {};  // otherwise many prefixes would displace one another, with a pass for each read
  }
  ranges_.push_back({KeyRange::of_prefix(prefix), range.low});
}

std::optional<std::vector<Bytes>> KeyIndex::scan(ByteView prefix, std::size_t table_keys) {
  if (auto found = page(KeyRange::of_prefix(prefix), kMaxScanKeys)) {
    return found->cursor ? std::nullopt : std::optional(std::move(found->keys));
  }
  const Bytes name(indexed_prefix(prefix));
  if (table_keys > kMaxScanKeys && ranges_.size() < kMaxRanges && !is_building(prefix) &&
      (scans_.size() < kMaxRanges || scans_.contains(name)) && ++scans_[name] == kScansPerIndex) {
    scans_.erase(name);
    ranges_.push_back({KeyRange::of_prefix(name), Bytes(prefix)});
  }
  return std::nullopt;
}

bool KeyIndex::is_building() const {
  return std::ranges::any_of(ranges_, [](const Indexed& one) { return one.position.has_value(); });
}

bool KeyIndex::is_building(ByteView key) const {
  return std::ranges::any_of(
      ranges_, [key](const Indexed& one) { return one.position && one.range.contains(key); });
}

bool KeyIndex::build(const Pass& pass) {
  const auto built =
      std::ranges::find_if(ranges_, [](const Indexed& one) { return one.position.has_value(); });
  const auto add_key = [&built](ByteView key) {
    if (built->range.contains(key)) {
      built->keys.insert(key);
    }
  };
  if (built == ranges_.end() || !pass(*built->position, add_key)) {
    return false;
  }
  auto complete = std::move(*built);
  ranges_.erase(built);
  complete.position.reset();
  std::erase_if(ranges_, [&complete](const Indexed& one) {
    return complete.range.contains(one.range.low) && one.range.ends_within(complete.range);
  });
  ranges_.push_back(std::move(complete));
  return true;
}

void KeyIndex::expire(Instant now, Duration idle) {
  for (auto& one : ranges_) {
    if (one.position) {
      continue;
    }
    one.used_at = std::min(one.used_at, now);
    if (one.read_from.size() > SortedKeys::kLeafBytes) {  // no budget counts this copy
      one.read_from = one.read_from.substr(0, SortedKeys::kLeafBytes);
    }
  }
  std::erase_if(ranges_, [&](const Indexed& one) { return one.used_at <= now - idle; });
  if (scans_since_ <= now - kScanWindow) {
    scans_.clear();
  }
  scans_since_ = scans_.empty() ? Instant::max() : std::min(scans_since_, now);
}

void KeyIndex::shrink() {
  for (auto& one : ranges_) {
    // A full node calls this in every iteration, so it must skip what it has left before.
    if (one.keys.memory_bytes() > 2 * kMinRangeBytes) {
      one.range.start_at(one.read_from);
      if (const auto end = one.keys.keep(one.read_from, kMinRangeBytes)) {
        one.range.end_before(*end);
      }
    }
  }
}

std::size_t KeyIndex::memory_bytes() const {
  std::size_t bytes = 0;
  for (const auto& one : ranges_) {
    bytes += one.keys.memory_bytes();
  }
  return bytes;
}

}  // namespace kvorum
