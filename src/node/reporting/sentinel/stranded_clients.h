// Most Sentinel clients look for the primary only when their connection breaks. So a node that may
// have such clients closes their connections, once, when it can no longer serve them.
#pragma once

#include <optional>

#include "node/base/cluster/keyspaces.h"
#include "node/base/runtime.h"
#include "node/base/session/sessions.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/sentinel/primary.h"

namespace kvorum::node {

class StrandedClients {
 public:
  StrandedClients(Runtime& runtime, Sessions& sessions, const Keyspaces& keyspaces,
                  const NodeMonitor& monitor, const Primary& primary)
      : runtime_(runtime),
        sessions_(sessions),
        keyspaces_(keyspaces),
        monitor_(monitor),
        primary_(primary) {}

  void check();

 private:
  bool must_move(const Session& session) const;

  Runtime& runtime_;
  Sessions& sessions_;
  const Keyspaces& keyspaces_;
  const NodeMonitor& monitor_;
  const Primary& primary_;
  bool was_advertised_ = false;      // clients may have been sent here
  bool served_keyspace_ = false;     // and not only under the name of a zone
  std::optional<Instant> close_at_;  // set during an outage; the maximum once they are closed
};

}  // namespace kvorum::node
