// How simulated clients recognize the errors that they get.
#pragma once

#include "base/error.h"
#include "model/error_markers.h"
#include "wire/reply_parser.h"

namespace kvorum::sim {

// Whether the error's first word is the RESP code of `code`. Several ErrorCodes share ERR.
inline bool has_code(ByteView error, ErrorCode code) {
  return error.substr(0, error.find(' ')) == resp_code(code);
}

inline bool has_code(const wire::Reply& reply, ErrorCode code) {
  return reply.is_error() && has_code(reply.text, code);
}

inline bool lacks_zones(const wire::Reply& reply) {
  return has_code(reply, ErrorCode::kRefused) && reply.text.find("too few zones") != Bytes::npos;
}

// Any script can exceed its time limit, because its node can be paused while it runs.
inline bool is_script_timeout(ByteView error) {
  return error.find(kScriptTimeoutMarker) != ByteView::npos;
}

}  // namespace kvorum::sim
