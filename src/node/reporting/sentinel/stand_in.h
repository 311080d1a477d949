// Most Sentinel clients look for the primary only when their connection breaks. So when a master
// name returns to a preferred node, its stand-in closes the connections that it accepted meanwhile.
#pragma once

#include <map>
#include <vector>

#include "node/base/runtime.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/sentinel/primary.h"

namespace kvorum::node {

class StandIn {
 public:
  StandIn(Runtime& runtime, Sessions& sessions, Pipeline& pipeline, const NodeMonitor& monitor,
          const Primary& primary)
      : runtime_(runtime),
        sessions_(sessions),
        pipeline_(pipeline),
        monitor_(monitor),
        primary_(primary) {}

  void check();

 private:
  struct Term {
    Instant began;
    Instant ended;
  };

  void follow_names();
  void select_clients(const Term& term);
  void close(Session& session, Instant& deadline);

  Runtime& runtime_;
  Sessions& sessions_;
  Pipeline& pipeline_;
  const NodeMonitor& monitor_;
  const Primary& primary_;
  std::map<Bytes, Instant, std::less<>> held_since_;  // the names whose primary is this node
  std::vector<Term> returned_;
  // How long each may stay if it is never idle. The maximum: it closes after its open requests.
  std::map<ConnId, Instant> leaving_;
};

}  // namespace kvorum::node
