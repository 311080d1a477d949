// Recognizes requests whose reply is short whatever the data is, before they are parsed.
#pragma once

#include <span>

#include "base/bytes.h"

namespace kvorum::node {

// Only for requests that wait for other nodes anyway: writes and subscriptions.
bool has_short_reply(std::span<const ByteView> args);

}  // namespace kvorum::node
