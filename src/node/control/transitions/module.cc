#include "node/control/transitions/module.h"

#include <utility>
#include <vector>

namespace kvorum::node {

TransitionsModule::TransitionsModule(const Deps& deps)
    : deps_(deps),
      controller_(deps.runtime, deps.cluster, deps.meta),
      participant_(deps.cluster, deps.leaderless) {
  deps.cluster.query_router.add<TransitionMessage>(*this);
}

void TransitionsModule::receive(const TransitionEnvelope& envelope) {
  if (envelope.message.is_done) {
    controller_.on_confirmation(envelope.node, envelope.message);
  } else {
    participant_.on_request(envelope);
  }
}

// Repeats while the leader has messages for itself.
void TransitionsModule::advance() {
  const auto self = deps_.runtime.self();
  for (bool again = true; std::exchange(again, false);) {
    std::vector<TransitionEnvelope> out;
    controller_.advance(out);
    participant_.advance(out);
    for (const auto& envelope : out) {
      if (envelope.node == self) {
        receive(envelope);
        again = true;
      } else {
        deps_.cluster.queries.tell(make_query(self, envelope.node, envelope.message));
      }
    }
  }
}

}  // namespace kvorum::node
