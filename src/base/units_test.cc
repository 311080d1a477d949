#include "base/units.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace kvorum::units_test {
namespace {

constexpr const char* kNoDuration = "' is not a duration such as 500ms, 10s or 2m";
constexpr const char* kNoSize = "' is not a size such as 4096, 512MB or 4GB";

// The number of nanoseconds, or the error.
std::string duration_of(ByteView text, const DurationRules& rules = {}) {
  const auto duration = parse_duration(text, rules);
  return duration ? std::to_string(duration->count()) : duration.error().detail;
}

// The number of bytes, or the error.
std::string size_of(ByteView text, const SizeRules& rules = {}) {
  const auto bytes = parse_size(text, rules);
  return bytes ? std::to_string(*bytes) : bytes.error().detail;
}

TEST(Units, ReleasedDurationsKeepTheirMeaning) {
  const std::pair<const char*, const char*> cases[] = {
      {"7ns", "7"},           {"500us", "500000"},    {"200ms", "200000000"},
      {"60s", "60000000000"}, {"2m", "120000000000"}, {"1h", "3600000000000"},
      {"1.5ms", "1500000"},   {".5s", "500000000"},   {"5.s", "5000000000"},
      {"1e3us", "1000000"},   {"1E+1ms", "10000000"}, {"25e-1us", "2500"},
      {"010ms", "10000000"},  {"-0s", "0"},           {"+1s", "1000000000"},
      {"1 s", "1000000000"},  {"1MS", "1000000"},     {"1M", "60000000000"},
      {"0.5ns", "0"},         {"0.29s", "290000000"}};
  for (const auto& [text, ns] : cases) {
    EXPECT_EQ(duration_of(text), ns) << text;
  }
}

TEST(Units, ReleasedSizesOfFlagsKeepTheirMeaning) {
  const std::pair<const char*, const char*> cases[] = {
      {"0", "0"},         {"1000", "1000"},     {"1B", "1"},
      {"1K", "1024"},     {"1KB", "1024"},      {"500M", "524288000"},
      {"8MB", "8388608"}, {"4G", "4294967296"}, {"1GB", "1073741824"},
      {"1.5K", "1536"},   {"0.1K", "102"},      {"1.5", "1"},
      {"1e3", "1000"},    {"010", "10"}};
  for (const auto& [text, bytes] : cases) {
    EXPECT_EQ(size_of(text, {.round_down = true}), bytes) << text;
  }
}

TEST(Units, ReleasedSizesOfConfigSetKeepTheirMeaning) {
  const std::pair<const char*, const char*> cases[] = {
      {"5", "5"},
      {"5b", "5"},
      {"2k", "2000"},
      {"2K", "2000"},
      {"2kb", "2048"},
      {"2KB", "2048"},
      {"1m", "1000000"},
      {"1Mb", "1048576"},
      {"3G", "3000000000"},
      {"3gb", "3221225472"},
      {"18446744073709551615", "18446744073709551615"}};
  for (const auto& [text, bytes] : cases) {
    EXPECT_EQ(size_of(text, {.max = UINT64_MAX, .redis_units = true}), bytes) << text;
  }
}

TEST(Units, TheSuffixesOfKubernetesAreBinary) {
  EXPECT_EQ(size_of("1Gi", {}), "1073741824");
  EXPECT_EQ(size_of("512Mi", {.redis_units = true}), "536870912");
  EXPECT_FALSE(parse_size("1i"));
}

TEST(Units, CaseDoesNotMatterAndIecUnitsAreBinary) {
  EXPECT_EQ(size_of("512mb"), "536870912");
  EXPECT_EQ(size_of("1k"), "1024");
  EXPECT_EQ(size_of("48 MiB"), "50331648");
  EXPECT_EQ(size_of("1TB"), "1099511627776");
  EXPECT_EQ(size_of("1kib", {.redis_units = true}), "1024");
  EXPECT_EQ(duration_of("1D"), "86400000000000");
}

TEST(Units, ABareNumberHasTheUnitOfItsPlace) {
  EXPECT_EQ(duration_of("10", {.bare_unit = 1s}), "10000000000");
  EXPECT_EQ(duration_of("2.5", {.bare_unit = 1ms}), "2500000");
  EXPECT_EQ(duration_of("10us", {.bare_unit = 1s}), "10000");
  EXPECT_EQ(duration_of("10"), std::string("'10") + kNoDuration);
}

TEST(Units, MalformedTextIsRefused) {
  for (const std::string text :
       {"",    " ",  ".",     "-",     "s",    "kb",           "nan", "nans",
        "inf", "1e", "1e+",   "1.2.3", "--1",  " 1",           "1 ",  "0x10",
        "1,5", "5%", "1h30m", "1ib",   "1kbb", "1e99999999999"}) {
    EXPECT_EQ(duration_of(text, {.bare_unit = 1s}), "'" + text + kNoDuration);
    EXPECT_EQ(size_of(text), "'" + text + kNoSize);
  }
  EXPECT_EQ(size_of(std::string(100, 'x')), "'" + std::string(40, 'x') + "..." + kNoSize);
  EXPECT_EQ(size_of("1\r\n").find('\n'), std::string::npos);
}

TEST(Units, LimitsAreInclusiveAndNothingWrapsAround) {
  const DurationRules rules{.min = 1ms, .max = 60s};
  EXPECT_EQ(duration_of("1000us", rules), "1000000");
  EXPECT_EQ(duration_of("1m", rules), "60000000000");
  for (const std::string text : {"999us", "60000000001ns", "-1s", "1e400s", "1e4000000000d",
                                 "18446744073710551616ns", "99999999999999999999999999999999d"}) {
    EXPECT_EQ(duration_of(text, rules), "'" + text + "' is not a duration from 1ms to 60s");
  }
  for (const std::string text : {"-1", "-0.1", "18446744073709551616", "16777216tb"}) {
    EXPECT_EQ(size_of(text, {.max = UINT64_MAX, .round_down = true}),
              "'" + text + "' is not a size from 0 to 18446744073709551615 bytes");
  }
  EXPECT_EQ(size_of("0e4000000000"), "0");
}

TEST(Units, ValuesFinerThanTheResolutionAreRefused) {
  EXPECT_EQ(duration_of("0.25s", {.resolution = 1ms}), "250000000");
  EXPECT_EQ(duration_of("1." + std::string(50, '0') + "s", {.resolution = 1ms}), "1000000000");
  for (const std::string text :
       {"500us", "1.5ms", "1.0000001ms", "1e-4000000000s", "1.000000000000000000000000000001s"}) {
    EXPECT_EQ(duration_of(text, {.resolution = 1ms}), "'" + text + "' is not a multiple of 1ms");
  }
  EXPECT_EQ(size_of("1.5kb"), "1536");
  EXPECT_EQ(size_of("0.1kb"), "'0.1kb' is not a whole number of bytes");
}

TEST(Units, DurationsAreFormattedInUnitsThatEarlierReleasesKnow) {
  for (const auto* text : {"0s", "7ns", "1500us", "200ms", "120s", "86400s"}) {
    EXPECT_EQ(format_duration(parse_duration(text).value()), text);
  }
}

}  // namespace
}  // namespace kvorum::units_test
