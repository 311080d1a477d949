// Network addresses as text. A host is a name, an IPv4 address or an IPv6 address, and is kept
// without brackets.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"

namespace kvorum {

struct HostAndPort {
  ByteView host;
  std::optional<ByteView> port;
};

// Splits "host", "host:port", "[v6]", "[v6]:port" or a bare "v6", and validates neither part.
HostAndPort split_host_port(ByteView text);
// "host:port" or "[v6]:port".
std::string join_host_port(ByteView host, std::uint16_t port);

// The host as a URL has it.
std::string bracketed(ByteView host);
// Removes the brackets of "[v6]", and returns any other text unchanged.
std::string unbracketed(ByteView host);

bool is_loopback_host(ByteView host);
bool is_wildcard_host(ByteView host);

// What to append to "Connection refused". Empty for the addresses on which nodes listen by default.
const char* refused_connection_hint(ByteView host);

}  // namespace kvorum
