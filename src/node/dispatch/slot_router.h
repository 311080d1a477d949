// Routes the data commands of the Cluster port. It redirects those of other owners, and limits
// those that clients send to every master to this node's partitions.
#pragma once

#include "node/dispatch/router.h"
#include "node/forwarding/forwarded_request.h"
#include "node/slots/cluster_port.h"

namespace kvorum::node {

class SlotRouter {
 public:
  SlotRouter(Sessions& sessions, const Router& router, ClusterPort& port,
             const ForwardedRequest::Deps& lanes)
      : sessions_(sessions), router_(router), port_(port), lanes_(lanes) {}

  ClusterPort& port() const { return port_; }
  // In place of Router::route().
  Result<RequestPtr> route(const Session& session, Command& command, Wrappers&& around) const;
  // Whether a request from one of Router's shortcuts may do without route().
  bool accepts(const Request& routed) const {
    return routed.partition && port_.slots().owns(*routed.partition);
  }
  // For a command between MULTI and EXEC.
  Result<void> check_queued(Session& session, Args args) const;
  // Just before the request is queued.
  void choose_lane(Session& session, Pending& pending) const {
    if (port_.slots().is_sharded()) {
      ForwardedRequest::divert(lanes_, session, pending);
    }
  }

 private:
  // Returns whether the command has keys.
  Result<bool> check_keys(const Session& session, const Command& command) const;
  Result<RequestPtr> route_to_owned(const Session& session, Command& command,
                                    Wrappers&& around) const;
  Result<RequestPtr> route_placed(const Session& session, Command& command,
                                  Wrappers&& around) const;
  RequestPtr make_empty_result(Op op, bool with_receipt) const;

  Sessions& sessions_;
  const Router& router_;
  ClusterPort& port_;
  const ForwardedRequest::Deps& lanes_;
};

}  // namespace kvorum::node
