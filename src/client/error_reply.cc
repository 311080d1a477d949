#include "client/error_reply.h"

#include <algorithm>

#include "base/words.h"

namespace kvorum::client {

bool has_error_code(const wire::Reply& reply, ErrorCode code) {
  ByteView text = reply.text;
  return reply.is_error() && take_until(text, ' ') == resp_code(code);
}

ErrorCode error_code_among(const wire::Reply& reply, std::initializer_list<ErrorCode> codes,
                           ErrorCode otherwise) {
  const auto* found = std::ranges::find_if(codes, [&](auto c) { return has_error_code(reply, c); });
  return found != codes.end() ? *found : otherwise;
}

bool is_unknown_command(const wire::Reply& reply) {
  return reply.is_error() && reply.text.starts_with("ERR unknown command");
}

std::string explain_error(const wire::Reply& reply) {
  return reply.text +
         (has_error_code(reply, ErrorCode::kNoAuth) ? " To log in, set KVORUM_PASSWORD." : "");
}

}  // namespace kvorum::client
