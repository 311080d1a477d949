// The target of a request: a path and what it asks (RFC 3986).
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::front {

using HttpParameters = std::vector<std::pair<Bytes, Bytes>>;  // decoded

struct HttpTarget {
  Bytes path;  // as it came: percent-encoded
  HttpParameters query;

  // Null: not asked. A name that comes twice is refused by parse_target().
  const Bytes* find(ByteView name) const;
  // Empty if the parameter is absent.
  ByteView text(ByteView name) const;
  Result<std::size_t> number(ByteView name, std::size_t min, std::size_t max,
                             std::size_t if_absent) const;
};

// kGeneric, one line, for bad percent-encoding and repeated names. An absolute target
// ("http://host/path") is taken for its path.
Result<HttpTarget> parse_target(ByteView target);
// "a=1&b=2". Errors name the `source`: "query" or "form".
Result<HttpParameters> parse_parameters(ByteView text, ByteView source);

// RFC 4648, with padding.
std::string base64(ByteView bytes);
// Nothing: it is none.
std::optional<Bytes> from_base64(ByteView text);

}  // namespace kvorum::front
