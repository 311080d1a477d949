#include "app/common/unit_flags.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdlib>
#include <utility>

namespace kvorum::app {
namespace {

template <class Value>
Value value_or_usage_error(const std::string& flag, const Result<Value>& value) {
  if (!value) {
    throw CLI::ValidationError(flag, value.error().detail);
  }
  return *value;
}

// The duration flags were released with CLI11's numbers, which may be padded or hexadecimal.
std::string c_float_to_decimal(std::string text) {
  constexpr const char* kPadding = " \t\n\v\f\r";
  text.erase(0, text.find_first_not_of(kPadding));
  text.erase(text.find_last_not_of(kPadding) + 1);
  if (text.find_first_of("xX") == std::string::npos) {
    return text;
  }
  char* unit = nullptr;
  const auto number = std::strtod(text.c_str(), &unit);
  return unit == text.c_str() ? text : fmt::format("{}{}", number, unit);
}

}  // namespace

CLI::Option* add_duration_flag(CLI::App* command, const std::string& name,
                               const DurationRules& rules, std::function<void(Duration)> store,
                               const std::string& help) {
  const auto read = [name, rules, store = std::move(store)](const std::string& text) {
    store(value_or_usage_error(name, parse_duration(c_float_to_decimal(text), rules)));
  };
  return command->add_option_function<std::string>(name, read, help)->type_name("DURATION");
}

CLI::Option* add_size_flag(CLI::App* command, const std::string& name, const SizeRules& rules,
                           std::function<void(std::uint64_t)> store, const std::string& help) {
  const auto read = [name, rules, store = std::move(store)](const std::string& text) {
    store(value_or_usage_error(name, parse_size(text, rules)));
  };
  return command->add_option_function<std::string>(name, read, help)->type_name("SIZE");
}

void add_memory_budget(CLI::App* command, std::optional<std::uint64_t>& bytes) {
  add_size_flag(
      command, "--memory-budget", {.round_down = true},
      [&bytes](std::uint64_t value) { bytes = value; },
      "Memory for keys and values on each node, such as 512MB. Above it, the least used values "
      "stay only on disk; keys stay in memory. 0: no limit. Default: a share of the machine's "
      "or cgroup's memory");
}

CLI::Option* add_delay_unit(CLI::App* command, std::optional<Duration>& unit) {
  return command
      ->add_option_function<std::string>(
          "--unit", [&unit](const std::string& name) { unit = name == "ms" ? Duration(1ms) : 1s; },
          "Unit of the numbers in the delay file (default: s for a list of servers, ms for a "
          "matrix)")
      ->check(CLI::IsMember({"s", "ms"}));
}

std::string c_integer_to_decimal(const std::string& text) {
  char* end = nullptr;
  errno = 0;
  const auto number = std::strtoll(text.c_str(), &end, 0);
  return errno == 0 && end != text.c_str() && *end == '\0' ? std::to_string(number) : text;
}

}  // namespace kvorum::app
