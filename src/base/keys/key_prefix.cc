#include "base/keys/key_prefix.h"

#include <algorithm>

namespace kvorum {
namespace {

constexpr std::size_t kMaxSegmentBytes = 40;
constexpr std::size_t kMaxVersionDigits = 3;

constexpr bool is_decimal_digit(char c) { return c >= '0' && c <= '9'; }

// find_first_of() would call memchr() for each byte of the key.
constexpr bool is_any_separator(char c) {
  return c == '_' || c == '-' || c == ':' || c == '/' || c == '.';
}

// "v2" and "oauth2" are names. "17", "u42", hashes and email addresses are not.
bool is_name_segment(ByteView segment) {
  int digits = 0;
  for (const char c : segment) {
    digits += c == '@' ? 2 : is_decimal_digit(c) ? 1 : 0;
  }
  return !segment.empty() && segment.size() <= kMaxSegmentBytes && digits < 2 &&
         !is_decimal_digit(segment.front());
}

// Django puts "<KEY_PREFIX>:<VERSION>:" before each key. The defaults are "" and 1.
bool is_version_segment(ByteView before, ByteView segment) {
  return before == ":"
             ? segment.size() <= kMaxVersionDigits && std::ranges::all_of(segment, is_decimal_digit)
             : !before.empty() && segment == "1";
}

}  // namespace

KeyPrefix prefix_of_key(ByteView key) {
  key = key.substr(0, KeyPrefix::kMaxBytes);
  ByteView parent;
  std::size_t start = 0;
  for (std::size_t at = 0; at < key.size(); ++at) {
    if (key[at] != ':' && key[at] != '/' && key[at] != '.') {
      if (at - start == kMaxVersionDigits && is_decimal_digit(key[start])) {
        break;  // neither a name nor a version
      }
      continue;
    }
    const auto segment = key.substr(start, at - start);
    if (is_name_segment(segment)) {
      if (!parent.empty()) {
        return {key.substr(0, at + 1), parent};
      }
      parent = key.substr(0, at + 1);
    } else if (!segment.empty() && !is_version_segment(key.substr(0, start), segment)) {
      break;
    }
    start = at + 1;
  }
  if (!parent.empty()) {
    return {parent, parent};
  }
  if (start == 0) {
    const ByteView name(key.begin(), std::ranges::find_if(key, is_any_separator));
    start = name.size() < key.size() && is_name_segment(name) ? name.size() + 1 : 0;
  }
  return {key.substr(0, start), key.substr(0, start)};
}

}  // namespace kvorum
