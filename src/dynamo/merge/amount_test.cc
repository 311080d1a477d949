#include "dynamo/merge/amount.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <random>
#include <vector>

#include "base/codec.h"

namespace kvorum::dynamo::amount_test {
namespace {

using Integer = std::numeric_limits<std::int64_t>;
using Double = std::numeric_limits<double>;

Amount decimal(ByteView text) { return Amount::from_decimal(text).value(); }
Amount plus(Amount a, const Amount& b) { return a += b; }
Amount minus(Amount a, const Amount& b) { return a -= b; }

Bytes bytes_of(const Amount& amount) {
  Bytes out;
  amount.encode(out);
  return out;
}

double any_double(std::mt19937_64& random) {
  const auto value = std::bit_cast<double>(random());
  return std::isfinite(value) ? value : 0.5;
}

Bytes any_decimal(std::mt19937_64& random) {
  return (random() % 2 == 0 ? "-" : "") + std::to_string(random() >> (random() % 64)) + "." +
         std::to_string(random()).substr(0, 1 + random() % 17);
}

TEST(Amount, LeavesAndReentersSixtyFourBits) {
  const Amount above = plus(Amount(Integer::max()), Amount(1));
  EXPECT_EQ(above.to_integer(), std::nullopt);
  EXPECT_EQ(above.to_decimal(), "9223372036854775808");
  EXPECT_EQ(minus(above, Amount(1)).to_integer(), Integer::max());
  EXPECT_EQ(minus(Amount(), Amount(Integer::min())), above);
  EXPECT_EQ(minus(Amount(), above).to_integer(), Integer::min());
  EXPECT_EQ(minus(Amount(Integer::min()), Amount(1)).to_decimal(), "-9223372036854775809");
  EXPECT_EQ(Amount::from_double(-0x1p63), Amount(Integer::min()));
  EXPECT_EQ(Amount::from_double(0x1p63), above);
  EXPECT_NE(above, Amount());
}

TEST(Amount, AddsDecimalsExactly) {
  EXPECT_EQ(plus(decimal("0.1"), decimal("0.2")).to_decimal(), "0.3");
  EXPECT_EQ(plus(decimal("10.75"), decimal("-0.75")).to_integer(), 10);
  EXPECT_EQ(decimal("-0.00000000000000001").to_decimal(), "-0.00000000000000001");
  EXPECT_EQ(decimal("0012.500").to_decimal(), "12.5");
  EXPECT_EQ(decimal("-0.0"), Amount());
  EXPECT_EQ(decimal("100000000000000000000").to_decimal(), "100000000000000000000");
}

TEST(Amount, TruncatesItsDecimalTowardZero) {
  EXPECT_EQ(Amount::from_double(0.3).to_decimal(), "0.29999999999999998");
  EXPECT_EQ(Amount::from_double(-0.3).to_decimal(), "-0.29999999999999998");
  EXPECT_EQ(Amount::from_double(-1e-30).to_decimal(), "0");
}

TEST(Amount, RefusesMalformedDecimals) {
  for (const char* text :
       {"", "-", ".", "1.", ".5", "+1", "1e3", " 1", "1.2.3", "--1", "0.123456789012345678"}) {
    EXPECT_FALSE(Amount::from_decimal(text)) << text;
  }
  EXPECT_FALSE(Amount::from_decimal(Bytes(6000, '9')));
}

// The processor and strtod both round an exact result to the nearest double.
TEST(Amount, RoundsToTheNearestDouble) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 5000; ++i) {
    const double a = any_double(random);
    const double b = i % 2 == 0 ? any_double(random) : std::ldexp(a, -(i % 60));
    ASSERT_EQ(plus(Amount::from_double(a), Amount::from_double(b)).to_double(), a + b);
    const Bytes text = any_decimal(random);
    ASSERT_EQ(decimal(text).to_double(), std::strtod(text.c_str(), nullptr)) << text;
  }
}

TEST(Amount, RoundsAtTheEdgesOfDoubles) {
  const Amount smallest = Amount::from_double(Double::denorm_min());
  const Amount largest = Amount::from_double(Double::max());
  const Amount tie = plus(Amount(1), Amount::from_double(0x1p-53));
  EXPECT_EQ(tie.to_double(), 1.0);
  EXPECT_EQ(plus(tie, smallest).to_double(), 1.0 + 0x1p-52);
  EXPECT_EQ(smallest.to_double(), Double::denorm_min());
  EXPECT_EQ(plus(largest, Amount::from_double(0x1p969)).to_double(), Double::max());
  EXPECT_EQ(plus(largest, Amount::from_double(0x1p970)).to_double(), Double::infinity());
  EXPECT_EQ(decimal("-" + Bytes(4000, '9')).to_double(), -Double::infinity());
}

TEST(Amount, HasOneEncodingInEveryOrderOfAddition) {
  std::mt19937_64 random(2);
  for (int round = 0; round < 300; ++round) {
    std::vector<Amount> terms = {Amount::from_double(any_double(random)),
                                 decimal(any_decimal(random)),
                                 Amount(static_cast<std::int64_t>(random())), Amount(round)};
    Amount sum;
    for (const Amount& term : terms) {
      ASSERT_EQ(Amount::decode(bytes_of(term)), term);
      sum += term;
    }
    ASSERT_EQ(Amount::decode(bytes_of(sum)), sum);
    std::shuffle(terms.begin(), terms.end(), random);
    for (std::size_t i = 1; i < terms.size(); ++i) {
      sum -= terms[i];
    }
    ASSERT_EQ(bytes_of(sum), bytes_of(terms[0]));
  }
  EXPECT_EQ(bytes_of(Amount(-60)).size(), 1U);
}

TEST(Amount, DecodesTheWidestSums) {
  Amount sum = decimal(Bytes(5200, '9'));
  for (int i = 0; i < 64; ++i) {
    sum += sum;
  }
  sum += Amount::from_double(Double::denorm_min());
  EXPECT_EQ(Amount::decode(bytes_of(sum)), sum);
}

TEST(Amount, DecodesOnlyWhatItEncodes) {
  Bytes huge_exponent;
  put_varint(huge_exponent, std::uint64_t{1} << 40);
  const Bytes one_in_wide_form("\x00\xb1\xa2\xbc\x2e\xc5", 6);
  for (const Bytes& bytes : {Bytes(), Bytes("\x80"), Bytes("\x81\x00", 2), Bytes(3000, '\x01'),
                             huge_exponent + '\x01', one_in_wide_form}) {
    EXPECT_FALSE(Amount::decode(bytes));
  }
  std::mt19937_64 random(3);
  for (int i = 0; i < 20000; ++i) {
    Bytes bytes(random() % 12, '\0');
    for (char& byte : bytes) {
      byte = static_cast<char>(random() % 3 == 0 ? 0x80 * (random() % 2) : random());
    }
    if (const auto amount = Amount::decode(bytes)) {
      ASSERT_EQ(bytes_of(*amount), bytes);
    }
  }
}

}  // namespace
}  // namespace kvorum::dynamo::amount_test
