#include "front/http_target.h"

#include <algorithm>
#include <cstdint>

#include "base/ascii.h"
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
  for (const ByteView scheme : {"http://", "https://"}) {
    if (same_word(target.substr(0, scheme.size()), scheme)) {
      const auto slash = target.find('/', scheme.size());
      target = slash == ByteView::npos ? "/" : target.substr(slash);
    }
  }
  if (target.find('#') != ByteView::npos) {
    return fail(ErrorCode::kGeneric, "the URL must not contain a fragment: write # as %23");
  }
  const auto mark = target.find('?');
  return parse_parameters(mark == ByteView::npos ? ByteView() : target.substr(mark + 1), "query")
      .map([&](HttpParameters query) {
        return HttpTarget{Bytes(target.substr(0, mark)), std::move(query)};
      });
}

Result<HttpParameters> parse_parameters(ByteView text, ByteView source) {
  HttpParameters out;
  while (!text.empty()) {
    const auto end = text.find('&');
    const auto pair = text.substr(0, end);
    text = end == ByteView::npos ? ByteView() : text.substr(end + 1);
    if (pair.empty()) {
      continue;
    }
    const auto equals = pair.find('=');
    auto name = percent_decode(pair.substr(0, equals), true);
    auto value =
        percent_decode(equals == ByteView::npos ? ByteView() : pair.substr(equals + 1), true);
    if (!name || !value) {
      return fail(ErrorCode::kGeneric, "bad percent-encoding in the {}", source);
    }
    if (std::ranges::count(out, *name, &HttpParameters::value_type::first) > 0) {
      return fail(ErrorCode::kGeneric, "a {} parameter is repeated", source);
    }
    out.emplace_back(std::move(*name), std::move(*value));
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
