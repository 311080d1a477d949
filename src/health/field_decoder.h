// Fills a struct that has each_field() from status text.
#pragma once

#include <charconv>

#include "base/parse.h"
#include "base/words.h"
#include "health/fields.h"

namespace kvorum::status {

inline constexpr std::size_t kMaxDecimalBytes = 40;

template <class T>
std::optional<T> decode_value(ByteView text) {
  return parse_number<T>(text);
}

template <>
inline std::optional<bool> decode_value<bool>(ByteView text) {
  return text == "1";
}

template <>
inline std::optional<std::string> decode_value<std::string>(ByteView text) {
  return std::string(text);
}

template <>
inline std::optional<Condition> decode_value<Condition>(ByteView text) {
  return parse_condition(text);
}

template <>
inline std::optional<Alarms> decode_value<Alarms>(ByteView text) {
  return parse_alarms(text);
}

template <>
inline std::optional<Decimal> decode_value<Decimal>(ByteView text) {
  if (text.size() > kMaxDecimalBytes || text.find_first_not_of("0123456789.") != ByteView::npos) {
    return std::nullopt;
  }
  Decimal number;
  const auto* const end = text.data() + text.size();
  const auto [at, failed] = std::from_chars(text.data(), end, number.value);
  take_until(text, '.');
  number.digits = static_cast<int>(text.size());
  return failed == std::errc() && at == end ? std::optional(number) : std::nullopt;
}

// Stores one field of the text in the member that has its name.
struct FieldAssigner {
  ByteView name;
  ByteView text;

  template <class T>
  void operator()(ByteView key, T& member) const {
    if (key == name) {
      member = decode_value<T>(text).value_or(member);
    }
  }
  template <class T>
  void operator()(ByteView key, std::optional<T>& member) const {
    if (key == name) {
      member = decode_value<T>(text);
    }
  }
  void operator()(ByteView key, bool& member, ByteView word) const {
    if (key == name) {
      member = text == word;
    }
  }
};

inline ByteView without_return(ByteView line) { return line.substr(0, line.find('\r')); }

template <class T, class Assigner = FieldAssigner>
T decode_fields(ByteView text, char assign, char separator) {
  T object;
  while (!text.empty()) {
    auto value = without_return(take_until(text, separator));
    const auto name = take_until(value, assign);
    T::each_field(object, Assigner{name, value});
  }
  return object;
}

// The lines of INFO that start with this kind and a digit.
template <class T, class Assigner = FieldAssigner>
std::vector<T> decode_records(ByteView text, ByteView kind) {
  std::vector<T> objects;
  while (!text.empty()) {
    auto line = take_until(text, '\n');
    const auto name = take_until(line, ':');
    if (name.starts_with(kind) && name.find_first_of("0123456789") == kind.size()) {
      objects.push_back(decode_fields<T, Assigner>(line, '=', ','));
    }
  }
  return objects;
}

}  // namespace kvorum::status
