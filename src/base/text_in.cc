#include "base/text_in.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

namespace kvorum {
namespace {

using namespace std::string_view_literals;

struct Packing {
  ByteView begins;
  ByteView name;
};
constexpr std::array<Packing, 6> kPackings = {{
    {"\x1f\x8b"sv, "gzip"},
    {"\xfd"
     "7zXZ\0"sv,
     "xz"},
    {"BZh"sv, "bzip2"},
    {"\x28\xb5\x2f\xfd"sv, "zstd"},
    {"\x04\x22\x4d\x18"sv, "lz4"},
    {"PK\x03\x04"sv, "zip"},
}};

// Whose every second byte is the higher one of a character's two.
struct Utf16 {
  std::size_t mark = 0;  // bytes of it
  bool high_first = false;
};

// Without a mark it is UTF-16 if its first character is an ASCII one.
std::optional<Utf16> utf16_of(ByteView bytes) {
  if (bytes.starts_with("\xff\xfe"sv) || bytes.starts_with("\xfe\xff"sv)) {
    return Utf16{2, bytes[0] == '\xfe'};
  }
  if (bytes.empty() || bytes.size() % 2 != 0) {
    return std::nullopt;
  }
  const bool high_first = bytes[0] == '\0';
  const char first = bytes[high_first ? 1 : 0];
  const char zero = bytes[high_first ? 0 : 1];
  return zero == '\0' && first >= '\t' ? std::optional(Utf16{0, high_first}) : std::nullopt;
}

void append_utf8(std::uint32_t code, Bytes& out) {
  const auto later = [&](int shift) { out += static_cast<char>(0x80 | ((code >> shift) & 0x3f)); };
  if (code < 0x80) {
    out += static_cast<char>(code);
  } else if (code < 0x800) {
    out += static_cast<char>(0xc0 | code >> 6);
    later(0);
  } else if (code < 0x10000) {
    out += static_cast<char>(0xe0 | code >> 12);
    later(6);
    later(0);
  } else {
    out += static_cast<char>(0xf0 | code >> 18);
    later(12);
    later(6);
    later(0);
  }
}

Result<Bytes> from_utf16(ByteView bytes, bool high_first) {
  if (bytes.size() % 2 != 0) {
    return fail(ErrorCode::kSyntax, "the UTF-16 text ends in the middle of a character");
  }
  const auto unit = [&](std::size_t at) {
    const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(bytes[i]); };
    return high_first ? std::uint32_t(byte(at) << 8 | byte(at + 1))
                      : std::uint32_t(byte(at + 1) << 8 | byte(at));
  };
  const auto is_half = [](std::uint32_t code, std::uint32_t first) {
    return code >= first && code < first + 0x400;
  };
  Bytes out;
  out.reserve(bytes.size());
  for (std::size_t i = 0; i < bytes.size(); i += 2) {
    auto code = unit(i);
    if (is_half(code, 0xd800) && i + 2 < bytes.size() && is_half(unit(i + 2), 0xdc00)) {
      i += 2;
      code = 0x10000 + ((code - 0xd800) << 10) + (unit(i) - 0xdc00);
    } else if (is_half(code, 0xd800) || is_half(code, 0xdc00)) {
      return fail(ErrorCode::kSyntax, "invalid UTF-16: incomplete character at byte {}", i);
    }
    append_utf8(code, out);
  }
  return out;
}

}  // namespace

Result<Bytes> text_in(Bytes bytes) {
  for (const auto& [begins, name] : kPackings) {
    if (bytes.starts_with(begins)) {
      return fail(ErrorCode::kSyntax, "compressed with {}: decompress it first", name);
    }
  }
  if (bytes.starts_with("\xff\xfe\0\0"sv) || bytes.starts_with("\0\0\xfe\xff"sv)) {
    return fail(ErrorCode::kSyntax, "UTF-32: save it as UTF-8");
  }
  if (bytes.starts_with("\xef\xbb\xbf"sv)) {
    bytes.erase(0, 3);
  } else if (const auto utf16 = utf16_of(bytes)) {
    auto text = from_utf16(ByteView(bytes).substr(utf16->mark), utf16->high_first);
    if (!text) {
      return text;
    }
    bytes = std::move(*text);
  }
  if (bytes.find('\n') == Bytes::npos) {
    std::replace(bytes.begin(), bytes.end(), '\r', '\n');
  }
  return bytes;
}

}  // namespace kvorum
