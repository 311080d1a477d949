#include "app/common/config/toml_text.h"

#include <algorithm>
#include <cstdint>

#include "base/utf8.h"

namespace kvorum::app {
namespace {

constexpr int kMaxTomlNesting = 16;
constexpr int kMaxTomlValues = 4'000;

// The length of the string at the front of `text`, with its quotes.
std::size_t toml_string_bytes(ByteView text) {
  const char quote = text.front();
  const bool is_multiline = text.starts_with(Bytes(3, quote));
  const auto delimiter = text.substr(0, is_multiline ? 3 : 1);
  auto at = delimiter.size();
  while (at < text.size() && !text.substr(at).starts_with(delimiter)) {
    at += quote == '"' && text[at] == '\\' ? 2 : 1;
  }
  return std::min(is_multiline ? text.find_first_not_of(quote, at) : at + 1, text.size());
}

}  // namespace

Result<void> check_toml_text(ByteView text, const std::string& file_name) {
  int brackets = 0;
  int dots = 0;  // of the current key, where each one opens a table
  int values = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto refuse = [&](const std::string& why) {
      return fail(ErrorCode::kConfig, "{}:{}: {}", file_name,
                  1 + std::ranges::count(text.substr(0, at), '\n'), why);
    };
    const char c = text[at];
    const auto is_one_of = [c](ByteView set) { return set.find(c) != ByteView::npos; };
    if (c == '#') {
      at = std::min(text.find('\n', at), text.size()) - 1;
    } else if (is_one_of("\"'")) {
      at += toml_string_bytes(text.substr(at)) - 1;
    } else if (static_cast<unsigned char>(c) >= 0x80) {
      return refuse(fmt::format(
          "the character U+{:04X} is outside a string: use ASCII spaces and quotation marks",
          static_cast<std::uint32_t>(first_code_point(text.substr(at)).value)));
    }
    brackets += is_one_of("[{") ? 1 : is_one_of("]}") ? -1 : 0;
    dots = is_one_of("=,\n") ? 0 : dots + (c == '.' ? 1 : 0);
    values += is_one_of("=,[") ? 1 : 0;
    if (brackets + dots > kMaxTomlNesting) {
      return refuse(fmt::format("arrays and tables are nested more than {} deep", kMaxTomlNesting));
    }
    if (values > kMaxTomlValues) {
      return refuse(fmt::format("the file has more than {} values", kMaxTomlValues));
    }
  }
  return {};
}

}  // namespace kvorum::app
