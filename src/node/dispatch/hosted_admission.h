// The part of dispatch that needs the replica, for a command that another node has parsed,
// authorized and forwarded.
#pragma once

#include "node/dispatch/once_refusals.h"
#include "node/dispatch/router.h"
#include "node/eviction/module.h"
#include "node/forwarding/hosted_lane.h"
#include "node/pubsub/dispatch_hooks.h"

namespace kvorum::node {

class HostedAdmission final : public CallAdmission {
 public:
  struct Deps {
    const Keyspaces& keyspaces;
    const Router& router;
    OnceRefusals& once_refusals;
    EvictionModule& eviction;
    PubSubHooks& pubsub;
  };

  explicit HostedAdmission(const Deps& deps) : deps_(deps) {}

  Result<RequestPtr> admit(Session& lane, Command& command, const Terms& terms,
                           bool touches) override;
  bool needs_confirmation(Command& once, PartitionId partition) override;

 private:
  Result<RequestPtr> route(Session& lane, Command& command, const Terms& terms, bool touches);

  Deps deps_;
  Bytes unknown_;  // the error text of the last lookup
};

}  // namespace kvorum::node
