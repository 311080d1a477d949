#include "app/common/config/config_section.h"

#include <fmt/format.h>

#include <utility>

#include "base/parse.h"
#include "base/units.h"

namespace kvorum::app {

// toml11 changed these interfaces in version 4.
#if TOML11_VERSION_MAJOR >= 4
std::size_t line_number(const toml::value& value) { return value.location().first_line_number(); }
std::size_t line_number(const toml::syntax_error& error) {
  const auto& errors = error.errors();
  return errors.empty() || errors.front().locations().empty()
             ? 1
             : errors.front().locations().front().first.first_line_number();
}
#else
std::size_t line_number(const toml::value& value) { return value.location().line(); }
std::size_t line_number(const toml::syntax_error& error) { return error.location().line(); }
#endif

Section::Section(const toml::value& table, std::string name, std::string file_name,
                 Environment environment)
    : table_(table.as_table()),
      line_(line_number(table)),
      name_(std::move(name)),
      file_name_(std::move(file_name)),
      environment_(std::move(environment)) {}

const toml::value* Section::find(const char* key) {
  known_.insert(key);
  const auto at = table_.find(key);
  return at == table_.end() ? nullptr : &at->second;
}

std::optional<std::string> Section::variable(const char* key) {
  known_.insert(key);
  variables_.insert(variable_name(key));
  return environment_.find(key);
}

std::optional<std::string> Section::string_of(const char* key) {
  if (auto text = variable(key)) {
    return text;
  }
  const auto* value = find(key);
  if (value == nullptr || !value->is_string()) {
    return std::nullopt;
  }
  return toml::get<std::string>(*value);
}

std::optional<std::int64_t> Section::read_number(const char* key, std::int64_t least,
                                                 std::int64_t most) {
  std::optional<std::int64_t> number;
  if (const auto text = variable(key)) {
    number = parse_number<std::int64_t>(*text);
  } else if (const auto* value = find(key); value == nullptr) {
    return std::nullopt;
  } else if (value->is_integer()) {
    number = value->as_integer();
  }
  if (number && *number >= least && *number <= most) {
    return number;
  }
  const auto text = string_of(key).value_or("");
  const bool is_digits = !text.empty() && text.find_first_not_of("0123456789") == text.npos;
  if (is_digits && !variable(key)) {
    complain({key}, fmt::format("{} must be a whole number, without quotes", key));
  } else if (number || is_digits) {
    complain({key}, fmt::format("{} must be from {} to {}", key, least, most));
  } else {
    complain({key}, fmt::format("{} must be a whole number", key));
  }
  return std::nullopt;
}

std::optional<std::int64_t> Section::read_milliseconds(const char* key, std::int64_t least) {
  constexpr std::int64_t kMaxMs = 86'400'000;
  const auto text = string_of(key);
  if (!text) {
    return read_number(key, least, kMaxMs);
  }
  const auto duration = parse_duration(
      *text, {.bare_unit = 1ms, .resolution = 1ms, .min = least * 1ms, .max = kMaxMs * 1ms});
  if (!duration) {
    complain({key}, fmt::format("{}: {}", key, duration.error().detail));
    return std::nullopt;
  }
  return *duration / 1ms;
}

std::optional<std::int64_t> Section::read_size(const char* key, std::int64_t least,
                                               std::int64_t most) {
  const auto text = string_of(key);
  if (!text) {
    return read_number(key, least, most);
  }
  const auto bytes = parse_size(
      *text, {.min = static_cast<std::uint64_t>(least), .max = static_cast<std::uint64_t>(most)});
  if (!bytes) {
    complain({key}, fmt::format("{}: {}", key, bytes.error().detail));
    return std::nullopt;
  }
  return static_cast<std::int64_t>(*bytes);
}

void Section::text(const char* key, std::string& out) {
  if (auto value = string_of(key); value && !value->empty()) {
    out = std::move(*value);
  } else if (value && find(key) != nullptr) {
    complain({key}, fmt::format("{} is empty: give it a value, or remove the line", key));
  } else if (find(key) != nullptr) {
    complain({key}, fmt::format("{} must be a quoted string", key));
  }
}

void Section::choice(const char* key, bool (*fits)(const std::string&), const char* choices,
                     std::string& out) {
  text(key, out);
  if (!fits(out)) {
    complain({key}, fmt::format("{} must be one of {}", key, choices));
  }
}

void Section::flag(const char* key, bool& out) {
  std::optional<bool> on;
  if (const auto word = variable(key)) {
    on = parse_switch(*word);
  } else if (const auto* value = find(key); value == nullptr) {
    return;
  } else if (value->is_boolean()) {
    on = value->as_boolean();
  }
  if (!on.has_value()) {
    const bool is_quoted = !variable(key) && string_of(key).has_value();
    return complain(
        {key}, fmt::format("{} must be true or false{}", key, is_quoted ? ", without quotes" : ""));
  }
  out = *on;
}

void Section::texts(const char* key, std::vector<std::string>& out) {
  if (const auto list = variable(key)) {
    out = split_list(*list);
    return;
  }
  const auto* value = find(key);
  if (value == nullptr) {
    return;
  }
  const auto wrong = fmt::format("{} must be a list of strings: [\"...\"]", key);
  if (!value->is_array()) {
    return complain({key}, wrong);
  }
  for (const auto& one : value->as_array()) {
    if (!one.is_string()) {
      return complain({key}, wrong);
    }
    if (toml::get<std::string>(one).empty()) {
      return complain({key}, fmt::format("{} contains an empty string", key));
    }
    out.push_back(toml::get<std::string>(one));
  }
}

void Section::path(const char* key, std::string& out) {
  text_with_file_form(key, environment_.path(key), out);
}

void Section::password(const char* key, std::string& out) {
  text_with_file_form(key, environment_.password(key), out);
}

void Section::text_with_file_form(const char* key, const Result<std::string>& from_variable,
                                  std::string& out) {
  variables_.insert(variable_name(key) + "_FILE");
  text(key, out);
  if (!from_variable) {
    error_ = error_.value_or(from_variable.error().detail);
  } else if (!from_variable->empty()) {
    out = *from_variable;
  }
}

void Section::require(const char* key) {
  if (!variable(key) && find(key) == nullptr) {
    complain_at(line_, fmt::format("key '{}' is missing in {}", key, name_));
  }
}

void Section::complain(std::initializer_list<const char*> keys, const std::string& text) {
  for (const auto* key : keys) {
    if (const auto name = environment_.source(key)) {
      error_ = error_.value_or(fmt::format("{}: {}", *name, text));
      return;
    }
  }
  const auto* value = find(*keys.begin());
  complain_at(value == nullptr ? line_ : line_number(*value), text);
}

void Section::complain_at(std::size_t line, const std::string& text) {
  error_ = error_.value_or(fmt::format("{}:{}: {}", file_name_, line, text));
}

std::optional<std::string> Section::finish() {
  const toml::value* first = nullptr;
  std::string first_key;
  for (const auto& [key, value] : table_) {
    if (!known_.contains(key) && (first == nullptr || line_number(value) < line_number(*first))) {
      first = &value;
      first_key = key;
    }
  }
  if (first != nullptr) {
    error_ = fmt::format("{}:{}: unknown key '{}' in {}", file_name_, line_number(*first),
                         first_key, name_);
  }
  return error_;
}

}  // namespace kvorum::app
