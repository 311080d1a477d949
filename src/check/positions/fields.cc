#include "check/positions/fields.h"

#include <fmt/format.h>

#include <cmath>

#include "base/parse.h"
#include "base/shown_text.h"

namespace kvorum::check::positions {

Fields::Fields(const Element& object, std::string& problem) : problem_(problem) {
  constexpr std::size_t kMaxFields = 100;
  simdjson::dom::object members;
  if (object.get(members) || members.size() > kMaxFields) {
    complain(fmt::format("expected a JSON object with at most {} fields", kMaxFields));
    return;
  }
  members_.reserve(members.size());
  for (const auto [name, value] : members) {
    if (has(name)) {
      complain(fmt::format("the field '{}' is repeated", printable(name)));
    } else if (!value.is_null()) {
      members_.emplace_back(name, value);
    }
  }
}

std::optional<Fields::Element> Fields::find(std::string_view name) const {
  for (const auto& member : members_) {
    if (member.first == name) {
      return member.second;
    }
  }
  return std::nullopt;
}

void Fields::complain(std::string problem) const {
  if (problem_.empty()) {
    problem_ = std::move(problem);
  }
}

void Fields::require(std::initializer_list<std::string_view> names) const {
  for (const auto name : names) {
    if (!has(name)) {
      complain(fmt::format("the field '{}' is missing", name));
    }
  }
}

void Fields::reject(std::string_view name, std::string_view expected) const {
  complain(fmt::format("the field '{}' must be {}", printable(name), expected));
}

std::uint64_t Fields::whole(std::string_view name, const Element& value, std::uint64_t max) const {
  constexpr double kExact = 0x1p53;  // larger doubles may have been rounded
  std::optional<std::uint64_t> number;
  if (std::uint64_t integer = 0; !value.get(integer)) {
    number = integer;
  } else if (std::string_view digits; !value.get(digits)) {
    number = parse_number<std::uint64_t>(digits);
  } else if (double real = 0;
             !value.get(real) && real >= 0 && real < kExact && real == std::trunc(real)) {
    number = static_cast<std::uint64_t>(real);
  }
  if (!number || *number > max) {
    reject(name, fmt::format("a whole number from 0 to {}", max));
    return 0;
  }
  return *number;
}

std::pair<std::uint64_t, std::uint64_t> Fields::pair(std::string_view name,
                                                     std::uint64_t max) const {
  const auto items = list(name);
  if (items.size() == 2) {
    return {whole(name, items[0], max), whole(name, items[1], max)};
  }
  if (has(name)) {
    reject(name, "an array of two numbers");
  }
  return {};
}

std::pair<std::uint64_t, std::uint32_t> Fields::position() const {
  constexpr std::string_view kName = "position";
  if (const auto value = find(kName); !value || !value->is_string()) {
    return {number<std::uint64_t>(kName), 0};
  }
  const auto both = text(kName);
  const auto colon = both.find(':');
  const auto first = parse_number<std::uint64_t>(both.substr(0, colon));
  const auto second =
      parse_number<std::uint32_t>(colon == std::string_view::npos ? "0" : both.substr(colon + 1));
  if (!first || !second) {
    reject(kName, R"(like "12" or "12:3")");
  }
  return {first.value_or(0), second.value_or(0)};
}

std::uint64_t Fields::hash(std::string_view name) const {
  const auto value = parse_number<std::uint64_t>(text(name), 16);
  if (!value && has(name)) {
    reject(name, "a string of 1 to 16 hex digits");
  }
  return value.value_or(0);
}

bool Fields::flag(std::string_view name) const {
  bool is_set = false;
  if (const auto value = find(name); value && value->get(is_set) != simdjson::SUCCESS) {
    reject(name, "true or false");
  }
  return is_set;
}

std::string_view Fields::text(std::string_view name) const {
  std::string_view out;
  if (const auto value = find(name); value && value->get(out)) {
    reject(name, "a string");
  }
  return out;
}

std::vector<Fields::Element> Fields::list(std::string_view name) const {
  std::vector<Element> out;
  const auto value = find(name);
  if (simdjson::dom::array items; value && !value->get(items)) {
    out.reserve(items.size());
    for (const auto item : items) {
      out.push_back(item);
    }
  } else if (value) {
    reject(name, "an array");
  }
  return out;
}

}  // namespace kvorum::check::positions
