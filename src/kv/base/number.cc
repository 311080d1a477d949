#include "kv/base/number.h"

#include <array>
#include <cctype>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "base/double_text.h"
#include "base/parse.h"
#include "base/work_containers.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kMaxFloatText = 5 * 1024;  // the same bound as in Redis

// By strtod() or strtold().
template <class Float>
std::optional<Float> parse_whole(ByteView text, Float (*parse)(const char*, char**)) {
  if (text.empty() || text.size() >= kMaxFloatText ||
      std::isspace(static_cast<unsigned char>(text.front())) != 0) {
    return std::nullopt;
  }
  std::array<char, kMaxFloatText> buffer;
  std::memcpy(buffer.data(), text.data(), text.size());
  buffer[text.size()] = '\0';
  char* end = nullptr;
  errno = 0;
  const auto value = parse(buffer.data(), &end);
  const bool out_of_range =
      errno == ERANGE && (std::isinf(value) || std::fpclassify(value) == FP_ZERO);
  if (end != buffer.data() + text.size() || out_of_range || std::isnan(value)) {
    return std::nullopt;
  }
  return value;
}

}  // namespace

std::optional<std::int64_t> parse_integer(ByteView text) {
  const auto digits = text.starts_with('-') ? text.substr(1) : text;
  if (digits.empty() || (digits.front() == '0' && text.size() > 1)) {
    return std::nullopt;
  }
  return parse_number<std::int64_t>(text);
}

std::optional<long double> parse_float(ByteView text) {
  if (const auto integer = parse_integer(text)) {
    return static_cast<long double>(*integer);
  }
  return parse_whole(text, std::strtold);
}

std::optional<double> parse_double(ByteView text) {
  work::charge(work::kElementNs);
  if (text.size() >= kMaxFloatText) {
    return std::nullopt;  // even if it is a small integer after many zeros
  }
  // Leading zeros are allowed, and "-0" keeps its sign.
  if (const auto integer = parse_number<std::int64_t>(text);
      integer && (*integer != 0 || text.front() != '-')) {
    return static_cast<double>(*integer);  // rounds as strtod() does
  }
  // from_chars() is faster and rounds in the same way, but accepts fewer notations.
  constexpr std::size_t kMaxUsualBytes = 32;
  if (double value = 0; !text.empty() && text.size() <= kMaxUsualBytes) {
    const auto* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data(), end, value);
    if (parsed.ec == std::errc() && parsed.ptr == end && std::isnormal(value)) {
      return value;
    }
  }
  return parse_whole(text, std::strtod);
}

Bytes format_double(double value) {
  work::charge(work::kLookupNs);
  if (std::isinf(value)) {
    return value > 0 ? "inf" : "-inf";
  }
  std::array<char, 32> buffer;
  const auto length = std::snprintf(buffer.data(), buffer.size(), "%.17g", value);
  return {buffer.data(), static_cast<std::size_t>(length)};
}

Bytes format_shortest(double value) {
  work::charge(work::kLookupNs);
  const auto size = std::abs(value);
  const bool is_plain = size == 0 || (size >= 1e-4 && size < 1e17);
  std::array<char, 32> buffer;
  const auto end =
      std::to_chars(buffer.begin(), buffer.end(), value,
                    is_plain ? std::chars_format::fixed : std::chars_format::scientific);
  return {buffer.begin(), end.ptr};
}

Bytes format_redis_double(double value) {
  work::charge(work::kLookupNs);
  return format_double_reply(value);
}

Bytes format_float(long double value) {
  if (std::abs(value) <= 0x1p62L) {
    if (const auto integer = static_cast<std::int64_t>(value);
        static_cast<long double>(integer) == value) {
      return std::to_string(integer);
    }
  }
  std::array<char, kMaxFloatText> buffer;
  const auto length = std::snprintf(buffer.data(), buffer.size(), "%.17Lf", value);
  Bytes text(buffer.data(), static_cast<std::size_t>(length));
  if (text.find('.') != Bytes::npos) {
    text.erase(text.find_last_not_of('0') + 1);
    if (text.back() == '.') {
      text.pop_back();
    }
  }
  return text == "-0" ? "0" : text;
}

}  // namespace kvorum::kv
