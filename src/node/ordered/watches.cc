#include "node/ordered/watches.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/checksum.h"
#include "node/options.h"
#include "node/session/transaction.h"
#include "node/version.h"

namespace kvorum::node {

bool Watches::prepare(const Session& session, const Command& command, bool& proposed) {
  if (!version_.allows(kDeletionTrackingSince)) {
    return true;
  }
  std::set<PartitionId> untracked;
  for (const auto key : command.args) {
    const auto id = keyspaces_.of(session)->partition_of(slot_of(key));
    if (!partitions_.at(id).machine().tracks_deletions()) {
      untracked.insert(id);
    }
  }
  if (untracked.empty()) {
    return true;
  }
  if (!std::exchange(proposed, true)) {
    for (const auto id : untracked) {
      partitions_.at(id).outbox().push({.op = Op::kExecWatched, .args = {"", "", ""}}, ConnId());
    }
  }
  auto& first = partitions_.at(*untracked.begin());
  first.read_index().wait_applied(first.machine().applied().next(), session.id);
  return false;
}

void Watches::watch(Session& session, const Command& command, ReplyWriter& reply) {
  const auto* keyspace = keyspaces_.of(session);
  auto& watched = session.transaction.watched;
  for (const auto key : command.args) {
    const auto id = keyspace->partition_of(slot_of(key));
    const bool known = std::any_of(watched.begin(), watched.end(), [&](const Watched& one) {
      return one.key == key && one.partition == id;
    });
    if (!known) {
      const auto& machine = partitions_.at(id).machine();
      watched.push_back({Bytes(key), id, machine.version_of(key), machine.applied()});
    }
  }
  reply.status("OK");
}

void Watches::check(Session& session) {
  for (auto& one : session.transaction.watched) {
    const auto* partition = partitions_.find(one.partition);
    if (partition == nullptr ||
        (!partition->is_locked() && partition->machine().version_of(one.key) != one.version)) {
      one.version = Watched::kChanged;
    }
  }
}

}  // namespace kvorum::node
