// The reply of KV.ADVISE as JSON, for GET /v1/advice and `kvorum advise --json`.
#pragma once

#include <string>

#include "wire/reply_parser.h"

namespace kvorum::front {

// Accepts the reply in RESP2 or RESP3. The result has the same fields, and ends with a newline.
std::string advice_json(const wire::Reply& advice);

}  // namespace kvorum::front
