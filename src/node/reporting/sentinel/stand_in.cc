#include "node/reporting/sentinel/stand_in.h"

#include <fmt/format.h>

#include <memory>

#include "model/tool_name.h"
#include "node/base/session/connection_state.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

// A busy connection may be closed in the middle of a pipeline, so it first gets time to be idle.
constexpr Duration kIdleWait = 3s;

// kvorum's tools, and others while they run administrative commands, as redis-cli --rdb does.
bool is_operator_tool(const Session& session) {
  const auto* const last = session.client.last_command;
  return session.name == kToolClientName || (last != nullptr && last->has(cmd::kAdmin));
}

}  // namespace

void StandIn::check() {
  follow_names();
  // The clients that follow +switch-master go first, because ioredis must not get that event during
  // a lookup. Meanwhile, those that were sent here at the last moment arrive.
  const auto is_due = [this](const Term& term) {
    return runtime_.now().mono >= term.ended + monitor_.down_after();
  };
  for (const auto& term : returned_) {
    if (is_due(term)) {
      select_clients(term);
    }
  }
  std::erase_if(returned_, is_due);
  std::erase_if(leaving_, [this](const auto& one) { return sessions_.find(one.first) == nullptr; });
  for (auto& [conn, deadline] : leaving_) {
    close(sessions_.at(conn), deadline);
  }
}

void StandIn::follow_names() {
  const auto self = runtime_.self();
  const auto now = runtime_.now().mono;
  for (const auto name : primary_.names()) {
    if (primary_.node(name) == self) {
      held_since_.emplace(name, now);
    }
  }
  std::erase_if(held_since_, [&](const auto& held) {
    const auto& master = primary_.describe(held.first);
    const auto next = primary_.node(held.first);
    if (master.rank(next) < master.rank(self) && monitor_.has_clients()) {
      returned_.push_back({held.second, now});
    }
    return next != self;
  });
}

void StandIn::select_clients(const Term& term) {
  const auto data_port = fmt::format(":{}", runtime_.options().resp_port);
  const auto clients = sessions_.select([&](const Session& one) {
    return one.since >= term.began && one.name != kToolClientName &&
           sessions_.connections().socket(one.id).local_address.ends_with(data_port);
  });
  for (const auto* session : clients) {
    leaving_.emplace(session->id, runtime_.now().mono + kIdleWait);
  }
  if (!clients.empty()) {
    runtime_.log(LogLevel::kInfo,
                 fmt::format("Sentinel: a preferred node is the primary again; closing {} "
                             "connections so that their clients return to it",
                             clients.size()));
  }
}

void StandIn::close(Session& session, Instant& deadline) {
  const auto now = runtime_.now().mono;
  auto* const first = session.queue.empty() ? nullptr : session.queue.front().request.get();
  // With that error, the connection is closed in place of the reply.
  if (first != nullptr && first->is_blocking() && first->is_blocked()) {
    first->unblock(Error{ErrorCode::kNoLeader, {}});
  } else if (deadline != Instant::max() && (first == nullptr || now >= deadline) &&
             !has_unsettled_state(session) && session.settings == 0 && !is_operator_tool(session)) {
    deadline = Instant::max();
    pipeline_.enqueue(session, {std::make_unique<Disconnection>(sessions_), now}, {});
  }
}

}  // namespace kvorum::node
