// TLS between nodes that know the same secret, and need no certificates for it.
#pragma once

#include <openssl/ssl.h>

#include <cstddef>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"

namespace kvorum::net {

inline constexpr std::size_t kShortestSecret = 32;  // in characters

// From now on a handshake of this context ends well with who knows the file's text, and nobody
// else. The context has no certificate. If `text` is not empty, it replaces the file's contents.
Result<void> use_secret(SSL_CTX* context, const std::string& file, const std::string& text);

// Prepares a context without a certificate for connections that get one of the keys below.
void use_shared_keys(SSL_CTX* context);
// Keys that are derived from a cluster id and a password's hash. A node accepts those of any
// cluster id, so that the peer handshake can say what is wrong. Empty hashes are skipped.
void offer_password(SSL* ssl, ClusterId cluster, const Bytes& hash);
void accept_passwords(SSL* ssl, const std::vector<Bytes>& hashes);

}  // namespace kvorum::net
