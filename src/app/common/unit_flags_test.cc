#include "app/common/unit_flags.h"

#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace kvorum::app::unit_flags_test {
namespace {

// The value that the flag stores, or the error.
std::string value_of(const std::string& flag, const std::string& text) {
  CLI::App command;
  std::string stored;
  std::optional<std::uint64_t> budget;
  add_memory_budget(&command, budget);
  add_duration_flag(
      &command, "--time", kTimeLimitRules,
      [&stored](Duration value) { stored = format_duration(value); }, "");
  add_size_flag(
      &command, "--size", {}, [&stored](std::uint64_t value) { stored = std::to_string(value); },
      "")
      ->transform(c_integer_to_decimal);
  try {
    command.parse(std::vector<std::string>{text, flag});  // CLI11 takes them in reverse order
  } catch (const CLI::ParseError& error) {
    return error.what();
  }
  return budget ? std::to_string(*budget) : stored;
}

TEST(UnitFlags, ReleasedSpellingsKeepTheirMeaning) {
  const struct {
    const char* flag;
    const char* text;
    const char* value;
  } cases[] = {{"--time", "10", "10s"},
               {"--time", "0.001", "1ms"},
               {"--time", "010", "10s"},
               {"--time", "0x10", "16s"},
               {"--time", "0x10ms", "16ms"},
               {"--time", " 2 M ", "120s"},
               {"--time", "+1e1ms", "10ms"},
               {"--size", "64", "64"},
               {"--size", "010", "8"},
               {"--size", "0x1b", "27"},
               {"--size", " +5", "5"},
               {"--memory-budget", "010", "10"},
               {"--memory-budget", "1K", "1024"},
               {"--memory-budget", "0.1KB", "102"}};
  for (const auto& [flag, text, value] : cases) {
    EXPECT_EQ(value_of(flag, text), value) << flag << ' ' << text;
  }
}

TEST(UnitFlags, AllUnitsAreAccepted) {
  EXPECT_EQ(value_of("--time", "1h"), "3600s");
  EXPECT_EQ(value_of("--size", "4kb"), "4096");
  EXPECT_EQ(value_of("--memory-budget", "512mb"), "536870912");
}

TEST(UnitFlags, AnErrorNamesTheFlagAndTheValue) {
  EXPECT_EQ(value_of("--time", "0"), "--time: '0' is not a duration from 1ms to 1000000s");
  EXPECT_EQ(value_of("--time", "six"), "--time: 'six' is not a duration such as 500ms, 10s or 2m");
  EXPECT_EQ(value_of("--size", "1.5"), "--size: '1.5' is not a whole number of bytes");
}

}  // namespace
}  // namespace kvorum::app::unit_flags_test
