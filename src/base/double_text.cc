#include "base/double_text.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>

#include "base/parse.h"

namespace kvorum {
namespace {

// Beyond these limits, a number is written with an exponent.
constexpr int kMaxTrailingZeros = 7;
constexpr int kMaxDecimals = 6;
constexpr int kMaxPlainExponent = 3;  // for a number with more decimals

// Within these limits a decimal has at most 15 digits, so no other such decimal gives the same
// double. If it converts back, it is therefore the shortest form.
constexpr double kMaxShortDecimal = 1e9;
constexpr std::uint32_t kMillion = 1'000'000;

// The number is not an integer.
Bytes format_millionths(std::uint64_t millionths, bool is_negative) {
  std::array<char, 32> text{'-'};
  char* end =
      std::to_chars(text.data() + (is_negative ? 1 : 0), text.data() + 16, millionths / kMillion)
          .ptr;
  *end++ = '.';
  auto rest = millionths % kMillion;
  for (int i = 0; i < kMaxDecimals && rest != 0; ++i, rest %= kMillion) {
    rest *= 10;
    *end++ = static_cast<char>('0' + rest / kMillion);
  }
  return {text.data(), end};
}

Bytes format_positive(double number) {
  std::array<char, 32> buffer{};
  const ByteView scientific(
      buffer.data(),
      std::to_chars(buffer.begin(), buffer.end(), number, std::chars_format::scientific).ptr);
  const auto mantissa = scientific.substr(0, scientific.find('e'));
  const auto magnitude = parse_number<int>(scientific.substr(mantissa.size() + 2)).value_or(0);
  const int exponent = number < 1 ? -magnitude : magnitude;
  Bytes digits(mantissa);
  std::erase(digits, '.');
  const int decimals = static_cast<int>(digits.size()) - 1 - exponent;
  if (decimals <= 0 ? -decimals > kMaxTrailingZeros
                    : decimals > kMaxDecimals && magnitude > kMaxPlainExponent) {
    return fmt::format("{}e{:+}", mantissa, exponent);
  }
  if (decimals <= 0) {
    return digits.append(static_cast<std::size_t>(-decimals), '0');
  }
  if (exponent < 0) {
    return "0." + Bytes(static_cast<std::size_t>(magnitude) - 1, '0') + digits;
  }
  return digits.insert(static_cast<std::size_t>(exponent) + 1, 1, '.');
}

}  // namespace

Bytes format_number(double number) {
  if (!std::isfinite(number)) {
    return fmt::format("{}", number);
  }
  const auto size = std::abs(number);
  if (size <= 0x1p62 && static_cast<double>(static_cast<std::int64_t>(number)) == number) {
    return fmt::format_int(static_cast<std::int64_t>(number)).str();
  }
  if (size < kMaxShortDecimal) {
    const auto millionths = static_cast<std::int64_t>(size * kMillion + 0.5);
    if (static_cast<double>(millionths) / kMillion == size) {
      return format_millionths(static_cast<std::uint64_t>(millionths), number < 0);
    }
  }
  return number < 0 ? "-" + format_positive(-number) : format_positive(number);
}

Bytes format_double_reply(double number) {
  if (number == 0 && std::signbit(number)) {
    return "-0";
  }
  return std::isnan(number) ? "nan" : format_number(number);
}

}  // namespace kvorum
