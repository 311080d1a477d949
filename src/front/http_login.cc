#include "front/http_login.h"

#include "base/ascii.h"
#include "front/http_target.h"

namespace kvorum::front {

Result<std::optional<Login>> parse_login(ByteView authorization) {
  if (authorization.empty()) {
    return std::nullopt;
  }
  const auto blank = std::min(authorization.find(' '), authorization.size());
  const auto scheme = authorization.substr(0, blank);
  const auto token = authorization.substr(std::min(blank + 1, authorization.size()));
  const bool basic = same_word(scheme, "Basic");
  const auto told = basic ? from_base64(token) : std::optional<Bytes>(token);
  const auto colon = told ? told->find(':') : Bytes::npos;
  if (token.empty() || !told || (!basic && !same_word(scheme, "Bearer")) ||
      (basic && colon == Bytes::npos)) {
    return fail(ErrorCode::kNoAuth, "Authorization must be Basic, or Bearer <user>:<password>");
  }
  return colon == Bytes::npos ? Login{"default", *told}
                              : Login{told->substr(0, colon), told->substr(colon + 1)};
}

}  // namespace kvorum::front
