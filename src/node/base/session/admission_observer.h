// For the modules that sample requests: the advisor and the audit.
#pragma once

#include "model/command.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"

namespace kvorum::node {

// Sees each data request of this node's clients, when it is routed and before it is queued.
class AdmissionObserver {
 public:
  virtual ~AdmissionObserver() = default;
  virtual void on_admitted(const Session& session, const Command& command, Request& request) = 0;
};

}  // namespace kvorum::node
