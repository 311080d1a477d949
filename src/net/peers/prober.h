// Tries to open a connection to a peer port, and closes it again.
#pragma once

#include <functional>
#include <string>

#include "net/loop.h"
#include "net/server.h"
#include "net/tls/tls.h"

namespace kvorum::net {

// Calls `done` once, later: with the reason of the failure, or with nothing. With `tls`, which must
// live until then, the TLS handshake between peers has to succeed too.
void probe(Loop& loop, const Address& target, const Tls* tls, Duration timeout,
           std::function<void(const std::string& failure)> done);
// The same, but it blocks and returns that reason.
std::string probe_now(const Address& target, const Tls* tls, Duration timeout);

}  // namespace kvorum::net
