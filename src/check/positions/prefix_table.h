// Limits the key prefixes of an audit as the advisor does, so that keys such as `user:alice:cart`
// do not get a row each.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>

namespace kvorum::check::positions {

class PrefixTable {
 public:
  static constexpr std::size_t kMaxChildren = 16;
  static constexpr std::size_t kMaxPrefixes = 512;

  struct Row {
    std::string prefix = {};  // empty if the table is full
    // The longer prefixes have just been merged into it. That happens at most kMaxPrefixes times.
    bool replaces_children = false;
  };
  Row add(const std::string& keyspace, const std::string& prefix);

 private:
  std::map<std::pair<std::string, std::string>, bool> is_merged_;  // by keyspace and prefix
};

}  // namespace kvorum::check::positions
