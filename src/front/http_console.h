// The web console (docs/getting-started/console.md): its files, and the endpoints that it uses
// beside /v1/kv.
#pragma once

#include "front/http_exchange.h"

namespace kvorum::front {

// /console, and the files below it.
HttpResponse console_file(ByteView path, const HttpOptions& options);
// GET /v1/advice
Routed advice_exchange(const HttpTarget& target);
// GET /v1/cluster
Routed cluster_exchange(const HttpTarget& target, const HttpOptions& options);
// GET /v1/health and GET /v1/events
Routed health_exchange(const HttpTarget& target, const HttpOptions& options);
// GET /v1/history
Routed history_exchange(const HttpTarget& target);
// GET /v1/keys
Routed keys_exchange(const HttpRequest& request, const HttpTarget& target);
// GET /v1/permissions
Routed permissions_exchange(const HttpTarget& target);
// /v1/policies/keyspaces, /v1/policies/prefixes and /v1/policies/users
Routed keyspace_policies_exchange(Method method, const HttpTarget& target);
Routed prefix_policies_exchange(Method method, const HttpTarget& target);
Routed user_policies_exchange(Method method, const HttpTarget& target);
// POST /v1/faults
Routed fault_exchange(const HttpRequest& request, const HttpTarget& target);
// GET /v1/replicas/{key}
Routed replicas_exchange(const HttpRequest& request, const HttpTarget& target, NodeId self);

}  // namespace kvorum::front
