#include "kv/base/number.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstdlib>

#include "base/prng.h"

namespace kvorum::kv::number_test {
namespace {

TEST(Scores, HaveTheFewestDigitsAndParseAsInTheCLibrary) {
  Prng prng(1);
  for (int i = 0; i < 5000; ++i) {
    const auto whole = prng.below(std::uint64_t{1} << prng.below(33));
    const auto text = fmt::format("{}{}.{:06}", i % 2 == 0 ? "-" : "", whole,
                                  (1 + prng.below(999)) * (i % 3 == 0 ? 1000U : 101U));
    const auto score = std::strtod(text.c_str(), nullptr);
    ASSERT_EQ(parse_double(text), score) << text;
    ASSERT_EQ(format_redis_double(score), format_shortest(score)) << text;
    const auto neighbor = std::nextafter(score, 0.0);
    ASSERT_EQ(parse_double(format_redis_double(neighbor)), neighbor) << text;
  }
  EXPECT_EQ(format_redis_double(0.000001), "0.000001");
  EXPECT_EQ(format_redis_double(0.0000001), "1e-7");
  EXPECT_EQ(format_redis_double(999999999.999999), "999999999.999999");
}

TEST(Scores, AcceptTheNotationsOfRedis) {
  EXPECT_EQ(parse_double("+1.5"), 1.5);
  EXPECT_EQ(parse_double("0x10"), 16.0);
  EXPECT_EQ(parse_double("000000012345"), 12345.0);
  EXPECT_EQ(parse_double("-007"), -7.0);
  EXPECT_EQ(parse_double(Bytes(5118, '0') + "7"), 7.0);
  EXPECT_FALSE(parse_double(Bytes(5119, '0') + "7"));
  EXPECT_TRUE(std::signbit(parse_double("-00").value_or(0)));
  EXPECT_EQ(parse_double("1e-310"), 1e-310);
  for (const auto* text : {"", " 1.5", "1.5 ", "1e", "nan", "1e999", "1e-999"}) {
    EXPECT_FALSE(parse_double(text)) << text;
  }
}

}  // namespace
}  // namespace kvorum::kv::number_test
