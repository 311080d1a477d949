// Causes. In a causal keyspace a row's context names all that its writer had seen, of other keys
// and partitions, too. Who reads the row has seen that as well, and reads nothing older later on:
// so nobody sees an answer without its question.
//
// Such a context covers counters that were no versions of this key, and many that this node has
// never heard of. That is sound as long as it covers no version of its own key that the row has not
// seen, or the write would bury it. So a write first catches up: its replica must have all that the
// session has seen of the partition, or ask others for the key. The same holds where siblings are
// kept, at `session`: else what the session has replaced would stay beside its write.
//
// Nodes that hold no replica of the partition make no versions of its keys. Whatever a context
// names of them, everybody has seen all of it, and the stable cut does not wait for them.
#include <algorithm>

#include "base/mutant.h"
#include "dynamo/partitions.h"

namespace kvorum::dynamo {

// Whether our row may lack versions that the writer has seen.
bool Cover::is_behind(const WriteRequest& request) const {
  const auto lacks = [&](const std::optional<Context>& wanted) {
    return wanted && !includes(*wanted);
  };
  return partition_->coordinates && !KVORUM_MUTANT(kBuryUnseen) &&
         (request.r > 1 || lacks(request.since) ||
          (partition_->config.causal && lacks(request.seen)));
}

// Of what a client says that it has seen, what can be versions of the partition's keys. The rest is
// in our row, if it was in the row that the client saw.
void Cover::leave_own(Context& context, const Row& row) const {
  Context own;
  for (Context::Seen entry : context.seen()) {
    if (!partition_->move.expects_writes(entry.replica.node, partition_->move.copied())) {
      entry.counter = std::min(entry.counter, row.context.of(entry.replica));
    }
    if (entry.counter != 0) {
      own.append(entry);
    }
  }
  context = std::move(own);
}

// This node has no proof for a partition that is not here.
bool Partitions::is_everywhere(const Context::Seen& seen) const {
  return std::all_of(partitions_.begin(), partitions_.end(), [&](const auto& item) {
    const Partition& partition = item.second;
    return !(partition.has_replica(seen.replica.node) || partition.has_left(seen.replica.node)) ||
           (partition.mine ? partition.cover.of(seen.replica) >= seen.counter
                           : KVORUM_MUTANT(kForgetUnproven));
  });
}

// All that is left of closed and retired replicas is everywhere, so nobody waits for more of them:
// neither who reads what they made, or what was made after a write that is lost, nor a session for
// what it has seen of them and is everywhere.
void Partitions::note_read(const Row& row, bool causal, WallMs now, Token& token) const {
  const auto add = [&] {
    token.note(row, now);
    if (causal) {
      token.seen.merge(row.context);
    }
  };
  if (self_.closed.empty() && self_.retired.empty()) {
    return add();
  }
  const Context before = token.seen;
  add();
  Context seen;
  for (Context::Seen entry : token.seen.seen()) {
    const bool closed =
        self_.is_closed(entry.replica) || has_node(self_.retired, entry.replica.node);
    entry.counter = closed ? before.of(entry.replica) : entry.counter;
    if (entry.counter != 0 && !(closed && is_everywhere(entry))) {
      seen.append(entry);
    }
  }
  token.seen = std::move(seen);
}

// A tombstone that went was covered by the stable cut, and so was all that its writer had seen.
void add_all(const Context& cut, Context& context) {
  for (const auto& [replica, counter] : cut.seen()) {
    if (counter != kClosed) {
      context.add({replica, counter});
    }
  }
}

}  // namespace kvorum::dynamo
