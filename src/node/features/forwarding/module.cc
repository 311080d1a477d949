#include "node/features/forwarding/module.h"

namespace kvorum::node {

ForwardingModule::ForwardingModule(const Deps& deps)
    : links(deps.runtime, deps.cluster, deps.sessions.memory(),
            [this]() -> LaneStream& { return hosted.accept(); }),
      hosts(deps.runtime, deps.cluster, deps.partitions, deps.groups),
      local({deps.runtime, deps.sessions, deps.pipeline}),
      remote({deps.runtime, deps.sessions, deps.cluster, links, hosts}),
      hosted(
          {deps.runtime, deps.sessions, deps.pipeline, deps.cluster, deps.partitions, deps.groups}),
      requests{deps.runtime,    deps.sessions, deps.memory, deps.cluster,
               deps.authorizer, local,         remote} {}

void ForwardingModule::tick() {
  hosts.tick();
  local.tick();
  remote.tick();
  hosted.tick();
  links.tick();
  if (!hosted.is_stopping()) {
    return;
  }
  // Blocked clients reconnect elsewhere, as those of Waiters do.
  for (const auto* session : requests.sessions.select(is_blocked)) {
    if (auto& request = *session->queue.front().request; request.is_forwarded()) {
      request.unblock(Error{ErrorCode::kMoved, {}});
    }
  }
}

}  // namespace kvorum::node
