#include "front/http_target.h"

#include <openssl/evp.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/percent.h"

namespace kvorum::front {

const Bytes* HttpTarget::find(ByteView name) const {
  const auto at = std::find_if(query.begin(), query.end(),
                               [name](const auto& pair) { return pair.first == name; });
  return at == query.end() ? nullptr : &at->second;
}

ByteView HttpTarget::text(ByteView name) const {
  const auto* value = find(name);
  return value == nullptr ? ByteView() : ByteView(*value);
}

Result<std::size_t> HttpTarget::number(ByteView name, std::size_t min, std::size_t max,
                                       std::size_t if_absent) const {
  const auto* value = find(name);
  const auto parsed = value == nullptr ? if_absent : parse_number<std::size_t>(*value);
  if (!parsed || *parsed < min || *parsed > max) {
    return fail(ErrorCode::kGeneric, "{} must be a number from {} to {}", name, min, max);
  }
  return *parsed;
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
      .transform([&](HttpParameters query) {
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
  std::string out((bytes.size() + 2) / 3 * 4, '\0');  // OpenSSL also writes the terminator
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                  reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  return out;
}

std::optional<Bytes> from_base64(ByteView text) {
  if (text.size() % 4 != 0) {
    return std::nullopt;
  }
  Bytes out(text.size() / 4 * 3, '\0');
  EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                  reinterpret_cast<const unsigned char*>(text.data()),
                  static_cast<int>(text.size()));
  out.resize(out.size() - (text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0));
  // OpenSSL accepts blanks and misplaced padding.
  return base64(out) == text ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace kvorum::front
