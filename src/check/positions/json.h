// The JSON that audit files and reports share. Private to positions/.
#pragma once

#include <string>
#include <string_view>

#include "check/positions/history.h"

namespace kvorum::check::positions {

inline constexpr std::uint32_t kFileVersion = 1;

std::string json_string(std::string_view text);
// "12", or "12:3" with a tiebreak. A string, because timestamps do not fit into a double.
std::string position_text(const Request& request);

template <class Items, class Format>
std::string joined(const Items& items, Format format) {
  std::string out;
  for (const auto& item : items) {
    out += out.empty() ? "" : ",";
    out += format(item);
  }
  return out;
}

// These return members without the braces around them.
std::string json_members(const Coverage& coverage);
std::string json_members(const Group& group);
std::string json_members(const Partition& partition);
std::string json_members(const History& history, const Request& request);

}  // namespace kvorum::check::positions
