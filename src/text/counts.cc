#include "text/counts.h"

namespace kvorum {

std::string with_commas(std::uint64_t number) {
  auto text = std::to_string(number);
  for (auto at = text.size(); at > 3; at -= 3) {
    text.insert(at - 3, ",");
  }
  return text;
}

std::string counted(std::uint64_t count, std::string_view noun, Digits digits) {
  auto text = digits == Digits::kWithCommas ? with_commas(count) : std::to_string(count);
  text.append(" ").append(noun).append(count == 1 ? "" : "s");
  return text;
}

}  // namespace kvorum
