// Writes compact JSON as a stream, without building a tree first.
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvorum {

// Appends a JSON string. Bytes that are not UTF-8 are encoded reversibly, by to_utf8().
void append_json_string(std::string_view text, std::string& out);

// It inserts the commas. The caller balances the brackets.
class JsonWriter {
 public:
  using AppendString = void (*)(std::string_view text, std::string& out);

  // `out` is empty, or ends where a value or a member may begin. `append_string` writes the names
  // and strings that are not plain ASCII or need escapes.
  explicit JsonWriter(std::string& out, AppendString append_string = append_json_string)
      : out_(out), append_string_(append_string) {}

  JsonWriter& begin_object() { return begin('{'); }
  JsonWriter& end_object() { return end('}'); }
  JsonWriter& begin_array() { return begin('['); }
  JsonWriter& end_array() { return end(']'); }

  JsonWriter& key(std::string_view name);

  JsonWriter& value(std::string_view text);
  template <std::integral Integer>
  JsonWriter& value(Integer number) {
    if constexpr (std::same_as<Integer, bool>) {
      return raw(number ? "true" : "false");
    } else if constexpr (std::signed_integral<Integer>) {
      return signed_value(number);
    } else {
      return unsigned_value(number);
    }
  }
  // The number must be finite.
  JsonWriter& value(double number, int decimals = 6);
  template <class Value>
  JsonWriter& value(const std::optional<Value>& maybe) {
    return maybe ? value(*maybe) : null();
  }
  JsonWriter& null() { return raw("null"); }
  // A value or members that are already JSON.
  JsonWriter& raw(std::string_view json);

  template <class Value>
  JsonWriter& member(std::string_view name, const Value& content) {
    return key(name).value(content);
  }
  template <class... Values>
  JsonWriter& array(const Values&... values) {
    begin_array();
    (value(values), ...);
    return end_array();
  }
  template <class Range>
  JsonWriter& array_of(const Range& values) {
    begin_array();
    for (const auto& element : values) {
      value(element);
    }
    return end_array();
  }

  // The output, for another function that appends the next value or members.
  std::string& next();

 private:
  JsonWriter& begin(char bracket);
  JsonWriter& end(char bracket);
  JsonWriter& signed_value(std::int64_t number);
  JsonWriter& unsigned_value(std::uint64_t number);

  std::string& out_;
  AppendString append_string_;
  bool needs_comma_ = false;
};

}  // namespace kvorum
