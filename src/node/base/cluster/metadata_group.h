// Raft group 0, which holds the cluster's metadata. Implemented by ordered/.
#pragma once

#include "base/check.h"
#include "kv/machine/machine.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/log_clock.h"
#include "node/base/options.h"
#include "node/base/outbox.h"
#include "raft/raft.h"

namespace kvorum::node {

// Replaces the value of a key. An empty `before` expects the key to be absent.
inline Command compare_and_set(ByteView key, ByteView before, ByteView after) {
  Command command;
  command.op = Op::kCas;
  command.flags = before.empty() ? kExpectAbsent : 0;
  command.args = {key, before, after};
  return command;
}

// The compare-and-set that replaces the keyspace table `before`. It raises the versions in `after`.
struct TableUpdate {
  TableUpdate(const KeyspaceTable& before, KeyspaceTable& after) : expected(encode(before)) {
    CHECK_GE(after.members.version, before.members.version);
    after.version = before.version + 1;
    after.members.version += after.members != before.members ? 1 : 0;
    value = encode(after);
  }
  Command command() const { return compare_and_set(kKeyspacesRowKey, expected, value); }

  Bytes expected;
  Bytes value;
};

class MetadataGroup {
 public:
  virtual ~MetadataGroup() = default;

  virtual const raft::Raft& raft() = 0;
  virtual raft::Raft& mutable_raft() = 0;
  virtual const kv::Machine& machine() const = 0;
  virtual const LogClock& clock() const = 0;
  virtual Outbox& outbox() = 0;
  // Starts a synced checkpoint of everything applied so far.
  virtual void request_checkpoint() = 0;
  virtual Index durable_applied() const = 0;

  // `owner` is the connection that waits for the result, or none.
  void propose(const Command& command, ConnId owner) { outbox().push(command, owner); }
  // Whether proposals of this node are not applied yet.
  bool has_proposals() { return !outbox().empty(); }
  // Whether everything is applied that was committed before this node started. Proposes a no-op to
  // find out.
  bool catch_up() {
    if (outbox().done() == 0 && !has_proposals()) {
      propose(Command(), ConnId());
    }
    return outbox().done() != 0;
  }
  // Tells this group and all others whether a node's votes and acknowledgements count.
  virtual void set_trust(const raft::Trust& trust) = 0;
};

}  // namespace kvorum::node
