// TLS between nodes that know the same secret, and need no certificates for it.
#pragma once

#include <openssl/ssl.h>

#include <cstddef>
#include <string>

#include "base/error.h"

namespace kvorum::net {

inline constexpr std::size_t kShortestSecret = 32;  // in characters

// From now on a handshake of this context ends well with who knows the file's text, and nobody
// else. The context has no certificate. If `text` is not empty, it replaces the file's contents.
Result<void> use_secret(SSL_CTX* context, const std::string& file, const std::string& text);

}  // namespace kvorum::net
