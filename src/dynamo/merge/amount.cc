#include "dynamo/merge/amount.h"

#include <algorithm>
#include <boost/multiprecision/cpp_int.hpp>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/codec.h"

namespace kvorum::dynamo {
namespace {

using BigInteger = boost::multiprecision::number<boost::multiprecision::cpp_int_backend<>,
                                                 boost::multiprecision::et_off>;

constexpr int kDecimalPlaces = 17;
constexpr std::int64_t kFiveToThePlaces = 762'939'453'125;
constexpr int kDoubleDigits = std::numeric_limits<double>::digits;
// The smallest double is 2^-1074.
constexpr int kLowestExponent = std::numeric_limits<double>::min_exponent - kDoubleDigits;
// Longer than the decimal of any long double.
constexpr std::size_t kMaxDecimalBytes = 5200;
// Leaves room for 2^64 of the longest decimals in one sum.
constexpr int kMaxAmountBits = 17'600;

std::uint64_t to_zigzag(std::int64_t value) {
  return (static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63);
}

std::int64_t from_zigzag(std::uint64_t value) {
  return static_cast<std::int64_t>((value >> 1) ^ (0 - (value & 1)));
}

// Reader also accepts trailing zeros, and bits beyond the 64th.
bool is_shortest_varint(ByteView varint) {
  constexpr std::size_t kLongest = 10;
  return varint.size() == 1 || varint.back() == 1 ||
         (varint.back() != 0 && varint.size() < kLongest);
}

int bit_length(const BigInteger& positive) { return static_cast<int>(msb(positive)) + 1; }

// Multiplies by 2^bits, and truncates toward zero.
BigInteger times_power_of_two(const BigInteger& value, int bits) {
  if (bits >= 0) {
    return value << bits;
  }
  return value < 0 ? -(-value >> -bits) : value >> -bits;
}

bool is_digit_string(ByteView text) {
  return !text.empty() &&
         std::all_of(text.begin(), text.end(), [](char c) { return c >= '0' && c <= '9'; });
}

}  // namespace

// The amount is mantissa * 2^exponent / 5^17. A stored mantissa is odd, so the form is unique.
struct Amount::Wide {
  BigInteger mantissa;
  int exponent = 0;

  static Wide of(const Amount& amount) {
    return amount.wide_ ? *amount.wide_ : Wide{BigInteger(amount.integer_) * kFiveToThePlaces, 0};
  }

  static Amount normalized(const BigInteger& mantissa, int exponent) {
    if (mantissa == 0) {
      return {};
    }
    const auto zeros = static_cast<int>(lsb(abs(mantissa)));
    Wide wide{times_power_of_two(mantissa, -zeros), exponent + zeros};
    if (wide.exponent >= 0 && wide.mantissa % kFiveToThePlaces == 0) {
      const BigInteger whole = (wide.mantissa / kFiveToThePlaces) << wide.exponent;
      if (whole >= std::numeric_limits<std::int64_t>::min() &&
          whole <= std::numeric_limits<std::int64_t>::max()) {
        return Amount(whole.convert_to<std::int64_t>());
      }
    }
    Amount amount;
    amount.wide_ = std::make_shared<const Wide>(std::move(wide));
    return amount;
  }

  static Amount sum(const Amount& left, const Amount& right, int right_sign) {
    const Wide a = of(left);
    const Wide b = of(right);
    const int lowest = std::min(a.exponent, b.exponent);
    return normalized(
        (a.mantissa << (a.exponent - lowest)) + (b.mantissa << (b.exponent - lowest)) * right_sign,
        lowest);
  }
};

std::optional<Amount> Amount::from_decimal(ByteView text) {
  const bool negative = text.starts_with('-');
  text.remove_prefix(negative ? 1 : 0);
  const auto point = text.find('.');
  const ByteView whole = text.substr(0, point);
  const ByteView fraction = point == ByteView::npos ? "0" : text.substr(point + 1);
  if (text.size() > kMaxDecimalBytes || fraction.size() > kDecimalPlaces ||
      !is_digit_string(whole) || !is_digit_string(fraction)) {
    return std::nullopt;
  }
  if (point == ByteView::npos && whole.size() <= std::numeric_limits<std::int64_t>::digits10) {
    std::int64_t integer = 0;
    for (const char digit : whole) {
      integer = integer * 10 + (digit - '0');
    }
    return Amount(negative ? -integer : integer);
  }
  Bytes digits = Bytes(whole).append(fraction).append(kDecimalPlaces - fraction.size(), '0');
  // Boost reads a leading zero as the mark of an octal number.
  digits.erase(0, std::min(digits.find_first_not_of('0'), digits.size() - 1));
  const BigInteger units(digits);
  return Wide::normalized(negative ? -units : units, -kDecimalPlaces);
}

Amount Amount::from_double(double finite) {
  CHECK(std::isfinite(finite), "an amount must be finite");
  if (std::fabs(finite) < 0x1p63 && std::trunc(finite) == finite) {
    return Amount(static_cast<std::int64_t>(finite));
  }
  int exponent = 0;
  const double fraction = std::frexp(finite, &exponent);
  const auto mantissa = static_cast<std::int64_t>(std::ldexp(fraction, kDoubleDigits));
  return Wide::normalized(BigInteger(mantissa) * kFiveToThePlaces, exponent - kDoubleDigits);
}

std::optional<std::int64_t> Amount::to_integer() const {
  return wide_ ? std::nullopt : std::optional(integer_);
}

Bytes Amount::to_decimal() const {
  if (!wide_) {
    return std::to_string(integer_);
  }
  const BigInteger units = times_power_of_two(wide_->mantissa, wide_->exponent + kDecimalPlaces);
  Bytes text = abs(units).str();
  if (text.size() <= kDecimalPlaces) {
    text.insert(0, kDecimalPlaces + 1 - text.size(), '0');
  }
  text.insert(text.size() - kDecimalPlaces, 1, '.');
  text.resize(text.find_last_not_of('0') + 1);
  if (text.back() == '.') {
    text.pop_back();
  }
  return units < 0 ? '-' + text : text;
}

double Amount::to_double() const {
  if (!wide_) {
    return static_cast<double>(integer_);
  }
  // The quotient has more bits than a double, so the remainder matters only for a tie.
  constexpr int kExtraBits = 128;
  BigInteger quotient;
  BigInteger remainder;
  divide_qr(abs(wide_->mantissa) << kExtraBits, BigInteger(kFiveToThePlaces), quotient, remainder);
  const int exponent = wide_->exponent - kExtraBits;
  const int dropped = std::max(bit_length(quotient) - kDoubleDigits, kLowestExponent - exponent);
  auto kept = (quotient >> dropped).convert_to<std::uint64_t>();
  const auto half_bit = static_cast<unsigned>(dropped - 1);
  if (bit_test(quotient, half_bit) &&
      (kept % 2 == 1 || remainder != 0 || lsb(quotient) < half_bit)) {
    ++kept;
  }
  const double magnitude = std::ldexp(static_cast<double>(kept), exponent + dropped);
  return wide_->mantissa < 0 ? -magnitude : magnitude;
}

Amount& Amount::operator+=(const Amount& other) {
  std::int64_t result = 0;
  if (wide_ || other.wide_ || __builtin_add_overflow(integer_, other.integer_, &result)) {
    *this = Wide::sum(*this, other, 1);
  } else {
    integer_ = result;
  }
  return *this;
}

Amount& Amount::operator-=(const Amount& other) {
  std::int64_t result = 0;
  if (wide_ || other.wide_ || __builtin_sub_overflow(integer_, other.integer_, &result)) {
    *this = Wide::sum(*this, other, -1);
  } else {
    integer_ = result;
  }
  return *this;
}

bool Amount::operator==(const Amount& other) const {
  if (!wide_ || !other.wide_) {
    return wide_ == other.wide_ && integer_ == other.integer_;
  }
  return wide_->exponent == other.wide_->exponent && wide_->mantissa == other.wide_->mantissa;
}

// An integer is one zigzag varint. A wide amount is a varint of its exponent and sign, followed by
// the magnitude of its mantissa, most significant byte first.
void Amount::encode(Bytes& out) const {
  if (!wide_) {
    put_varint(out, to_zigzag(integer_));
    return;
  }
  put_varint(out, to_zigzag(wide_->exponent) * 2 + (wide_->mantissa < 0 ? 1 : 0));
  export_bits(wide_->mantissa, std::back_inserter(out), 8);
}

std::optional<Amount> Amount::decode(ByteView bytes) {
  Reader reader(bytes);
  const std::uint64_t head = reader.varint();
  const ByteView magnitude = reader.rest();
  if (!reader.ok() || !is_shortest_varint(bytes.substr(0, bytes.size() - magnitude.size()))) {
    return std::nullopt;
  }
  if (magnitude.empty()) {
    return Amount(from_zigzag(head));
  }
  const std::int64_t exponent = from_zigzag(head / 2);
  if (magnitude.front() == 0 || (magnitude.back() & 1) == 0 || exponent < kLowestExponent ||
      exponent + static_cast<std::int64_t>(magnitude.size()) * 8 > kMaxAmountBits) {
    return std::nullopt;
  }
  BigInteger mantissa;
  const auto* first = reinterpret_cast<const unsigned char*>(magnitude.data());
  import_bits(mantissa, first, first + magnitude.size(), 8);
  Amount amount =
      Wide::normalized(head % 2 == 1 ? -mantissa : mantissa, static_cast<int>(exponent));
  return amount.wide_ ? std::optional(std::move(amount)) : std::nullopt;
}

}  // namespace kvorum::dynamo
