#include "node/control/split/sealer.h"

#include <utility>

#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void announce_commit(Partition& partition) {
  for (const auto& follower : partition.raft().progress()) {
    partition.mutable_raft().announce_commit(follower.node);
  }
}

void Sealer::drain() {
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (!keyspace.split || keyspace.split->phase != SplitPhase::kSeal) {
      continue;
    }
    const Seal seal{keyspace.split->first_child};
    for (const auto id : partitions_of(keyspace)) {
      auto* const parent = partitions_.find(id);
      if (parent == nullptr || parent->raft().role() != raft::Role::kLeader) {
        continue;
      }
      auto& sealed = sealed_[children_of(keyspace, id)[0]];
      if (parent->applier().next_seal() == seal) {
        if (!std::exchange(sealed.is_announced, true)) {
          announce_commit(*parent);
        }
      } else if (sealed.term != parent->raft().term() && !parent->is_evaluating() &&
                 parent->mutable_raft().propose(EntryType::kEmpty, share(seal.encode()), NodeId(),
                                                parent->log_now(runtime_.now()))) {
        sealed.term = parent->raft().term();
      }
    }
  }
}

}  // namespace kvorum::node
