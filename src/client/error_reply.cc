#include "client/error_reply.h"

#include "base/words.h"

namespace kvorum::client {

bool has_error_code(const wire::Reply& reply, ErrorCode code) {
  ByteView text = reply.text;
  return reply.is_error() && take_until(text, ' ') == resp_code(code);
}

bool is_unknown_command(const wire::Reply& reply) {
  return reply.is_error() && reply.text.starts_with("ERR unknown command");
}

std::string explain_error(const wire::Reply& reply) {
  return reply.text +
         (has_error_code(reply, ErrorCode::kNoAuth) ? " To log in, set KVORUM_PASSWORD." : "");
}

}  // namespace kvorum::client
