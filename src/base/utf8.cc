#include "base/utf8.h"

#include <fmt/format.h>
#include <utf8.h>

#include <algorithm>
#include <iterator>

#include "base/parse.h"

namespace kvorum {
namespace {

constexpr ByteView kStandsForByte = "\xEF\xBF\xBD";  // U+FFFD

// That follows such a sign, if it is one.
std::optional<unsigned char> byte_behind(ByteView text) {
  const auto digits = text.substr(0, 2);
  const bool both =
      digits.size() == 2 && digits.find_first_not_of("0123456789abcdefABCDEF") == ByteView::npos;
  return both ? parse_number<unsigned char>(digits, 16) : std::nullopt;
}

}  // namespace

CodePoint first_code_point(ByteView text) {
  constexpr std::size_t kMaxBytes = 4;
  const auto head = text.substr(0, kMaxBytes);
  const auto* end = head.begin();
  if (utf8::find_invalid(head.begin(), head.end()) == end) {
    return {};
  }
  const char32_t value = utf8::unchecked::next(end);
  return {value, static_cast<std::size_t>(end - head.begin())};
}

bool is_utf8(ByteView text) { return utf8::is_valid(text.begin(), text.end()); }

Bytes to_utf8(ByteView bytes) {
  Bytes out;
  out.reserve(bytes.size());
  while (!bytes.empty()) {
    const auto size = first_code_point(bytes).size;
    // Somebody's own U+FFFD must not be taken for one of these.
    const bool looks_alike = bytes.starts_with(kStandsForByte) && byte_behind(bytes.substr(size));
    const auto part = bytes.substr(0, std::max<std::size_t>(size, 1));
    bytes.remove_prefix(part.size());
    if (size > 0 && !looks_alike) {
      out += part;
      continue;
    }
    for (const char c : part) {
      fmt::format_to(std::back_inserter(out), "{}{:02x}", kStandsForByte,
                     static_cast<unsigned char>(c));
    }
  }
  return out;
}

Bytes from_utf8(ByteView text) {
  Bytes out;
  while (!text.empty()) {
    const auto at = std::min(text.find(kStandsForByte), text.size());
    out += text.substr(0, at);
    text.remove_prefix(at);
    if (!text.empty()) {
      text.remove_prefix(kStandsForByte.size());
      const auto byte = byte_behind(text);
      out += byte ? ByteView(reinterpret_cast<const char*>(&*byte), 1) : kStandsForByte;
      text.remove_prefix(byte ? 2 : 0);
    }
  }
  return out;
}

}  // namespace kvorum
