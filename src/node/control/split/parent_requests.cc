#include "node/control/split/parent_requests.h"

#include <algorithm>
#include <iterator>

#include "base/codec.h"
#include "commands/arguments.h"
#include "node/base/session/transaction.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void ParentRequests::detach(const Keyspace& keyspace) {
  std::vector<Partition*> parents;
  for (const auto& [id, partition] : deps_.partitions) {
    if (keyspace.had(id)) {
      partition->abandon_work();
      parents.push_back(partition.get());
    }
  }
  deps_.waiters.drain();  // for the pops that this round has applied
  deps_.forwarding.remote.each([&keyspace](PartitionId id, RemoteLane& lane) {
    if (keyspace.had(id)) {
      lane.on_split();
    }
  });
  const auto uses_parent = [&](const Request& request) {
    return keyspace.had(request.receipt().partition) ||
           std::ranges::any_of(parents, [&](Partition* one) { return request.uses(one->id()); });
  };
  const auto sessions = deps_.sessions.select_with_lanes([&](const Session& session) {
    return std::any_of(session.queue.begin(), session.queue.end(),
                       [&](const Pending& pending) { return uses_parent(*pending.request); });
  });
  for (auto* const session : sessions) {
    deps_.pipeline.on_split(*session, uses_parent);
  }
  for (auto* const parent : parents) {
    if (parent->applier().next_seal()) {  // otherwise, they may lie before it
      take_put_backs(*parent);
    }
  }
  // These were never sent, and the pops that they wait for will never finish.
  std::ranges::move(
      deps_.waiters.take_earlier_put_backs([&](PartitionId id) { return keyspace.had(id); }),
      std::back_inserter(put_backs_));
}

void ParentRequests::take_put_backs(Partition& parent) {
  auto& outbox = parent.outbox();
  outbox.seal(kNewestVersion);
  for (const auto& run : outbox.runs()) {
    Reader reader(ByteView(*run.bytes).substr(kRunHeadBytes));
    Command command;
    for (std::size_t i = 0; i < run.owners.size() && decode(reader, command); ++i) {
      if (run.first_seq + i > outbox.done() && deps_.waiters.is_put_back(run.owners[i])) {
        put_backs_.emplace_back(parent.id(), encoded(command));
      }
    }
  }
}

void ParentRequests::send_put_backs(const KeyspaceTable& table) {
  for (const auto& [parent, bytes] : std::exchange(put_backs_, {})) {
    const auto command = decoded(bytes);
    const auto id = table.owner_of(parent, slot_of_any_key(command).value_or(Slot()));
    if (auto* const child = deps_.partitions.find(id)) {
      child->outbox().push(command, kPutBackOwner);
    }
  }
}

}  // namespace kvorum::node
