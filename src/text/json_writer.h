// Writes compact JSON as a stream, without building a tree first.
#pragma once

#include <fmt/format.h>

#include <concepts>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

#include "model/history.h"

namespace kvorum {

// It inserts the commas. The caller balances the brackets.
class JsonWriter {
 public:
  // `out` is empty, or ends where a value or a member may begin.
  explicit JsonWriter(std::string& out) : out_(out) {}

  JsonWriter& begin_object() { return begin('{'); }
  JsonWriter& end_object() { return end('}'); }
  JsonWriter& begin_array() { return begin('['); }
  JsonWriter& end_array() { return end(']'); }

  JsonWriter& key(std::string_view name) {
    value(name);
    out_ += ':';
    needs_comma_ = false;
    return *this;
  }

  // Bytes that are not UTF-8 are written as in histories.
  JsonWriter& value(std::string_view text) {
    append_json_string(text, next());
    return *this;
  }
  template <std::integral Integer>  // or bool
  JsonWriter& value(Integer number) {
    fmt::format_to(std::back_inserter(next()), "{}", number);
    return *this;
  }
  // With six decimals. It must be finite.
  JsonWriter& value(double number) {
    fmt::format_to(std::back_inserter(next()), "{:.6f}", number);
    return *this;
  }
  template <class Value>
  JsonWriter& value(const std::optional<Value>& maybe) {
    return maybe ? value(*maybe) : null();
  }
  JsonWriter& null() {
    next() += "null";
    return *this;
  }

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

  // The output, for another function that appends the next value or members.
  std::string& next() {
    out_ += needs_comma_ ? "," : "";
    needs_comma_ = true;
    return out_;
  }

 private:
  JsonWriter& begin(char bracket) {
    next() += bracket;
    needs_comma_ = false;
    return *this;
  }
  JsonWriter& end(char bracket) {
    out_ += bracket;
    needs_comma_ = true;
    return *this;
  }

  std::string& out_;
  bool needs_comma_ = false;
};

}  // namespace kvorum
