#include "front/http_target.h"

#include <algorithm>
#include <cstdint>

#include "base/percent.h"

namespace kvorum::front {
namespace {

constexpr ByteView kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

}  // namespace

const Bytes* HttpTarget::find(ByteView name) const {
  const auto at = std::find_if(query.begin(), query.end(),
                               [name](const auto& pair) { return pair.first == name; });
  return at == query.end() ? nullptr : &at->second;
}

Result<HttpTarget> parse_target(ByteView target) {
  constexpr ByteView kScheme = "http://";
  if (target.starts_with(kScheme)) {
    const auto slash = target.find('/', kScheme.size());
    target = slash == ByteView::npos ? "/" : target.substr(slash);
  }
  HttpTarget out;
  if (target.find('#') != ByteView::npos) {
    return fail(ErrorCode::kGeneric, "the URL must not contain a fragment: write # as %23");
  }
  const auto mark = target.find('?');
  out.path = target.substr(0, mark);
  auto rest = mark == ByteView::npos ? ByteView() : target.substr(mark + 1);
  while (!rest.empty()) {
    const auto end = rest.find('&');
    const auto pair = rest.substr(0, end);
    rest = end == ByteView::npos ? ByteView() : rest.substr(end + 1);
    if (pair.empty()) {
      continue;
    }
    const auto equals = pair.find('=');
    const auto name = percent_decode(pair.substr(0, equals), true);
    const auto value =
        percent_decode(equals == ByteView::npos ? ByteView() : pair.substr(equals + 1), true);
    if (!name || !value) {
      return fail(ErrorCode::kGeneric, "bad percent-encoding in the query");
    }
    if (out.find(*name) != nullptr) {
      return fail(ErrorCode::kGeneric, "a query parameter is repeated");
    }
    out.query.emplace_back(*name, *value);
  }
  return out;
}

std::string base64(ByteView bytes) {
  std::string out;
  out.reserve((bytes.size() + 2) / 3 * 4);
  for (std::size_t i = 0; i < bytes.size(); i += 3) {
    const auto three = bytes.substr(i, 3);
    std::uint32_t bits = 0;
    for (std::size_t k = 0; k < 3; ++k) {
      bits = bits << 8 | (k < three.size() ? static_cast<unsigned char>(three[k]) : 0);
    }
    for (std::size_t k = 0; k < 4; ++k) {
      out += k <= three.size() ? kBase64Digits[bits >> (18 - 6 * k) & 63] : '=';
    }
  }
  return out;
}

std::optional<Bytes> from_base64(ByteView text) {
  const auto padding = text.ends_with("==") ? 2U : text.ends_with('=') ? 1U : 0U;
  if (text.size() % 4 != 0) {
    return std::nullopt;
  }
  Bytes out;
  std::uint32_t bits = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto digit = i + padding >= text.size() ? 0 : kBase64Digits.find(text[i]);
    if (digit == ByteView::npos) {
      return std::nullopt;
    }
    bits = bits << 6 | static_cast<std::uint32_t>(digit);
    if (i % 4 == 3) {
      for (const auto shift : {16, 8, 0}) {
        out += static_cast<char>(bits >> shift & 255);
      }
    }
  }
  out.resize(out.size() - padding);
  return out;
}

}  // namespace kvorum::front
