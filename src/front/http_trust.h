// Which host names and web origins the HTTP port trusts (docs/developing/http.md, Browsers and
// CORS).
#pragma once

#include "base/bytes.h"
#include "front/http_exchange.h"

namespace kvorum::front {

// Whether a request with this Host (RFC 9110, 7.2) cannot be the result of DNS rebinding. That is
// true of addresses, localhost, the node's own names, and the hosts of the cluster and of the
// allowed origins.
bool is_trusted_host(const HttpOptions& options, ByteView host);

// Whether the request comes from a page that this node has served itself, under a trusted name.
bool is_same_origin(const HttpOptions& options, const HttpRequest& request);

// Whether this is the origin of the console of a node of the cluster.
bool is_node_origin(const HttpOptions& options, ByteView origin);

}  // namespace kvorum::front
