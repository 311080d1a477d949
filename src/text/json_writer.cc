#include "text/json_writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/utf8.h"

namespace kvorum {

void append_json_string(std::string_view text, std::string& out) {
  out += '"';
  for (const char c : to_utf8(text)) {
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (static_cast<unsigned char>(c) < 0x20) {
      out += fmt::format("\\u{:04x}", static_cast<unsigned char>(c));
    } else {
      out += c;
    }
  }
  out += '"';
}

JsonWriter& JsonWriter::key(std::string_view name) {
  value(name);
  out_ += ':';
  needs_comma_ = false;
  return *this;
}

JsonWriter& JsonWriter::value(std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::all_of(text.begin(), text.end(), is_plain)) {
    next().append(1, '"').append(text).push_back('"');
  } else {
    append_string_(text, next());
  }
  return *this;
}

JsonWriter& JsonWriter::value(double number, int decimals) {
  return raw(fmt::format("{:.{}f}", number, decimals));
}

JsonWriter& JsonWriter::signed_value(std::int64_t number) {
  return raw(fmt::format_int(number).c_str());
}

JsonWriter& JsonWriter::unsigned_value(std::uint64_t number) {
  return raw(fmt::format_int(number).c_str());
}

JsonWriter& JsonWriter::raw(std::string_view json) {
  next() += json;
  return *this;
}

std::string& JsonWriter::next() {
  if (needs_comma_) {
    out_ += ',';
  }
  needs_comma_ = true;
  return out_;
}

JsonWriter& JsonWriter::begin(char bracket) {
  next() += bracket;
  needs_comma_ = false;
  return *this;
}

JsonWriter& JsonWriter::end(char bracket) {
  out_ += bracket;
  needs_comma_ = true;
  return *this;
}

}  // namespace kvorum
