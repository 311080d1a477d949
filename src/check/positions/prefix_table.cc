#include "check/positions/prefix_table.h"

#include <algorithm>

namespace kvorum::check::positions {
namespace {

// Up to the first name. Only separators and version numbers can precede it.
std::string parent_of(const std::string& prefix) {
  const auto end = prefix.find_first_of(":/.", prefix.find_first_not_of(":/.0123456789"));
  return end == std::string::npos ? prefix : prefix.substr(0, end + 1);
}

}  // namespace

PrefixTable::Row PrefixTable::add(const std::string& keyspace, const std::string& prefix) {
  if (prefix.empty() || is_merged_.contains({keyspace, prefix})) {
    return {prefix};
  }
  if (const auto parent = parent_of(prefix); parent != prefix) {
    const std::pair key(keyspace, parent);
    if (const auto row = is_merged_.find(key); row != is_merged_.end() && row->second) {
      return {parent};
    }
    const auto first = is_merged_.upper_bound(key);
    const auto last = std::find_if(first, is_merged_.end(), [&](const auto& row) {
      return row.first.first != keyspace || !row.first.second.starts_with(parent);
    });
    if (std::cmp_greater_equal(std::distance(first, last), kMaxChildren)) {
      is_merged_.erase(first, last);
      is_merged_[key] = true;
      return {parent, true};
    }
  }
  if (is_merged_.size() >= kMaxPrefixes) {
    return {};
  }
  is_merged_[{keyspace, prefix}] = false;
  return {prefix};
}

}  // namespace kvorum::check::positions
