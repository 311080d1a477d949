// Where one JSON object ends and the next begins.
#include <simdjson.h>

#include <algorithm>

#include "check/input/parts.h"

namespace kvorum::check {

std::string_view take_line(std::string_view& rest) {
  const auto end = rest.find('\n');
  auto line = rest.substr(0, end);
  rest.remove_prefix(end == std::string_view::npos ? rest.size() : end + 1);
  if (line.ends_with('\r')) {
    line.remove_suffix(1);
  }
  return line;
}

std::string_view trim(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  const auto first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) {
    return {};
  }
  return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

Result<std::optional<JsonItems::Item>> JsonItems::next() {
  if (!std::exchange(started_, true) && trim(rest_).starts_with('[')) {
    if (const auto split = split_array(); !split) {
      return std::unexpected(split.error());
    }
  }
  if (taken_ < elements_.size()) {
    return elements_[taken_++];
  }
  while (!rest_.empty()) {
    const auto line = line_++;
    if (const auto text = trim(take_line(rest_)); !text.empty()) {
      return Item{text, line};
    }
  }
  return std::nullopt;
}

Result<void> JsonItems::split_array() {
  const auto text = std::exchange(rest_, {});
  const char* counted = text.data();
  const auto line_at = [&](const char* at) {
    return line_ += static_cast<std::uint32_t>(std::count(std::exchange(counted, at), at, '\n'));
  };
  simdjson::ondemand::parser parser;
  try {
    simdjson::ondemand::document array =
        parser.iterate(text.data(), text.size(), text.size() + kPadding);
    for (auto element : array.get_array()) {
      const auto line = line_at(element.raw_json_token().value().data());
      elements_.push_back({element.get_object().value().raw_json().value(), line});
    }
    if (const char* rest = nullptr; array.current_location().get(rest) == simdjson::SUCCESS) {
      return source_.error(line_at(rest), "unexpected data after the array");
    }
  } catch (const simdjson::simdjson_error& error) {
    return source_.error(line_, "not a JSON array of objects: {}", error.what());
  }
  return {};
}

}  // namespace kvorum::check
