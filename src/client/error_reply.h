// How the tools recognize and explain the error replies of a server.
#pragma once

#include <initializer_list>
#include <string>

#include "base/error.h"
#include "wire/reply_parser.h"

namespace kvorum::client {

// Whether the reply is an error that begins with the RESP code of `code`, such as NOAUTH.
bool has_error_code(const wire::Reply& reply, ErrorCode code);
// The one of `codes` that the reply has, so that an Error can carry it to the caller.
ErrorCode error_code_among(const wire::Reply& reply, std::initializer_list<ErrorCode> codes,
                           ErrorCode otherwise = ErrorCode::kGeneric);

// Whether the server lacks the command. Redis has no code for this, only a fixed phrase.
bool is_unknown_command(const wire::Reply& reply);

// The text of an error reply, with advice if the server requires a password.
std::string explain_error(const wire::Reply& reply);

}  // namespace kvorum::client
