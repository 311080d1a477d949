#include "node/ordered/script_kill.h"

#include "kv/kept_reply.h"
#include "node/ordered/partition.h"
#include "node/session/gather.h"
#include "node/version.h"

namespace kvorum::node {

bool kill_scripts(const Partitions& partitions) {
  bool killed = false;
  for (const auto& [id, partition] : partitions) {
    killed = partition->worker().kill_script() || killed;
  }
  return killed;
}

Result<void> ScriptKill::start(Session& session, const Command& command) {
  killed_ = kill_scripts(deps_.partitions);
  Bytes encoded;
  encode(command, encoded);
  const auto self = deps_.runtime.self();
  for (const auto node : deps_.membership.nodes()) {
    if (node != self && deps_.membership.is_up(node) && deps_.version.allows(kEvaluationSince)) {
      queries_.ask(session.id, Query{self, node, 0, KeyspaceId(), {}, encoded});
    }
  }
  return {};
}

void ScriptKill::reply(Session& session) {
  Gather kills;
  bool silent = false;
  for (const auto& asked : queries_.take(session.id)) {
    const bool answered =
        asked.answer && !asked.answer->refused && kv::replay(asked.answer->reply, kills);
    silent = silent || !answered;
  }
  auto& reply = deps_.sessions.reply(session);
  if (killed_ || kills.sum() > 0) {
    return reply.status("OK");
  }
  reply.error(silent
                  ? Error{ErrorCode::kUnknown, "a node did not answer; it may be running a script"}
                  : Error{ErrorCode::kNotBusy, {}});
}

}  // namespace kvorum::node
