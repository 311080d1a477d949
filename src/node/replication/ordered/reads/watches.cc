#include "node/replication/ordered/reads/watches.h"

#include <set>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "node/base/options.h"
#include "node/base/session/transaction.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// The vector has room for up to twice its elements.
std::size_t watch_bytes(ByteView key) { return 2 * sizeof(Watched) + string_bytes(key.size()); }

// A key's later condition follows from its first, so a repeated WATCH only wastes memory. Doing
// this when the vector is full takes amortized constant time for each key.
void remove_repeated(std::vector<Watched>& watched) {
  std::vector<Watched> distinct;
  distinct.reserve(watched.size());  // `seen` refers to its keys
  std::set<std::pair<PartitionId, ByteView>> seen;
  for (auto& one : watched) {
    if (!seen.contains({one.partition, one.key})) {
      const auto& kept = distinct.emplace_back(std::move(one));
      seen.emplace(kept.partition, kept.key);
    }
  }
  distinct.reserve(2 * distinct.size());
  watched = std::move(distinct);
}

}  // namespace

bool Watches::prepare(const Session& session, const PartitionScope& scope, const Command& command,
                      bool& proposed) {
  std::set<PartitionId> untracked;
  for (const auto key : command.args) {
    const auto id = keyspaces_.of(session)->partition_of(slot_of(key));
    if (!scope.at(id).machine().tracks_deletions()) {
      untracked.insert(id);
    }
  }
  if (untracked.empty()) {
    return true;
  }
  if (!std::exchange(proposed, true)) {
    for (const auto id : untracked) {
      scope.at(id).outbox().push({.op = Op::kExecWatched, .args = {"", "", ""}}, ConnId());
    }
  }
  auto& first = scope.at(*untracked.begin());
  first.read_index().wait_applied(first.machine().applied().next(), session.id);
  return false;
}

void Watches::watch(Session& session, const PartitionScope& scope, const Command& command,
                    ReplyWriter& reply) {
  std::vector<Watched> found;
  found.reserve(command.args.size());
  for (const auto key : command.args) {
    const auto id = keyspaces_.of(session)->partition_of(slot_of(key));
    const auto& machine = scope.at(id).machine();
    found.push_back({Bytes(key), id, machine.version_of(key), machine.applied()});
  }
  const auto added = add(session, std::move(found));
  added ? reply.status("OK") : reply.error(added.error());
}

Result<void> Watches::add(Session& session, std::vector<Watched> found) {
  auto& watched = session.transaction.watched;
  auto& charge = session.transaction.watched_charge;
  std::size_t bytes = 0;
  for (const auto& one : found) {
    bytes += watch_bytes(one.key);
  }
  if (!session.account->has_room(bytes)) {
    abort_exec(session, found.front().key, found.front().partition);
    return std::unexpected(session.account->memory().refuse());
  }
  charge = {*session.account, MemoryKind::kTransactions, charge.bytes()};
  for (auto& next : found) {
    if (watched.size() == watched.capacity()) {
      remove_repeated(watched);
      charge.set(0);
      for (const auto& one : watched) {
        charge.add(watch_bytes(one.key));
      }
    }
    charge.add(watch_bytes(next.key));
    watched.push_back(std::move(next));
  }
  return {};
}

void Watches::abort_exec(Session& session, ByteView key, PartitionId partition) {
  auto& watched = session.transaction.watched;
  if (watched.empty()) {
    watched.push_back({Bytes(key), partition, {}, {}});
  }
  watched.front().version = Watched::kChanged;
}

}  // namespace kvorum::node
