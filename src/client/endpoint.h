// HOST:PORT as flags take it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/error.h"
#include "client/connection.h"

namespace kvorum::app {

// Whether the text is only a name or an address, without brackets.
bool is_host(std::string_view text);

// Takes "host", "host:port", "[v6]:port", "[v6]" and "v6". `port` is the default.
// Errors (kConfig) begin with `flag`.
Result<client::Endpoint> parse_endpoint(std::string_view text, std::uint16_t port,
                                        const std::string& flag);

}  // namespace kvorum::app
