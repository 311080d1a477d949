// The steps that a request takes on the node of its replica, wherever its client is.
#pragma once

#include "node/dispatch/once_refusals.h"
#include "node/dispatch/router.h"
#include "node/features/admission/admission.h"
#include "node/features/advisor/sampler.h"
#include "node/features/eviction/module.h"
#include "node/features/forwarding/hosted_lane.h"
#include "node/features/pubsub/dispatch_hooks.h"
#include "node/replication/scripts/sharing.h"

namespace kvorum::node {

class ReplicaAdmission final : public CallAdmission {
 public:
  struct Deps {
    Admission& admission;
    const Router& router;
    OnceRefusals& once_refusals;
    EvictionModule& eviction;
    PubSubHooks& pubsub;
    const ScriptSharing& scripts;
    Sampler& sampler;
  };

  explicit ReplicaAdmission(const Deps& deps) : deps_(deps) {}

  bool tracks_access() const { return deps_.eviction.access.is_on(); }
  // For every routed request. Eviction skips one that runs elsewhere. `touches`: it counts the
  // command as a use of its keys.
  void prepare(const Session& session, Command& command, Request& request, bool touches) const {
    request.may_redirect = command.has(kMayRedirect);
    if (tracks_access() && request.partition) {
      deps_.eviction.access.on_command(*request.partition, command, touches);
    }
    deps_.eviction.limit.on_dispatched(command, request);
    if (request.access == Request::Access::kWrite) {
      deps_.admission.workers.prepare(session, command, request);
    }
    if (is_transaction(command.op) || is_once(command.op)) {
      mark_if_large(command, request);
    }
    deps_.admission.once_room.on_dispatched(command, request);
  }
  // Follows prepare(), except for a rerouted request.
  void on_write(Session& session, const Command& command, const Request& request) const {
    if (request.access == Request::Access::kWrite) {
      deps_.admission.workers.on_write(session, command, request);
    }
  }
  // For Pipeline::reroute(). The new request inherits the results of the origin's steps.
  Result<RequestPtr> readmit(const Session& session, const Request& old) const;

  // CallAdmission
  Result<RequestPtr> admit(Session& lane, Command& command, const Terms& terms, bool touches,
                           Instant arrived) override;
  Error held_too_long(const Session& lane, const Command& command) const override;
  bool declines(const Session& lane, const Command& command) override;
  bool needs_confirmation(Command& once, PartitionId partition) override;

 private:
  static void mark_if_large(Command& command, const Request& request);
  Result<RequestPtr> route(Session& lane, Command& command, const Terms& terms, bool touches,
                           Instant arrived);

  Deps deps_;
  Bytes unknown_;  // the error text of the last lookup
};

}  // namespace kvorum::node
