#include "node/features/advisor/module.h"

#include <functional>

namespace kvorum::node {

AdvisorModule::AdvisorModule(const Deps& deps)
    : sampler({deps.runtime, deps.partitions, deps.cluster, deps.leaderless}),
      command({deps.runtime, deps.sessions, deps.cluster, sampler}) {
  deps.handlers.on_request(Handler::kKvAdvise,
                           std::bind_front(&AdviseCommand::make_request, &command));
  deps.cluster.query_router.add<ObservationsRequest>(command);
}

}  // namespace kvorum::node
