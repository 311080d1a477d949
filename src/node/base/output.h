// The effects of one event-loop iteration, which the server or the simulator carries out.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "dynamo/message.h"
#include "model/cluster/forward.h"
#include "model/cluster/query.h"
#include "node/base/disk.h"
#include "node/base/fault_table.h"
#include "node/base/options.h"
#include "raft/message.h"

namespace kvorum::node {

// A command for another node. Every call is answered once.
struct FaultCall {
  std::uint64_t id = 0;
  NodeId to;
  Bytes text;
};

struct FaultAnswer {
  enum class Kind : std::uint8_t {
    kDone,
    kRefused,
    kAbsent,     // nothing listens there: a process that is gone has no rules
    kUnreached,  // nothing was sent
    kUnknown,    // it was sent, and no answer came
  };

  std::uint64_t id = 0;
  Kind kind = Kind::kUnknown;
  std::string why;
};

// Where another node is reached: each address is tried in turn.
struct PeerRoute {
  NodeId node;
  std::vector<NodeAddress> addresses;

  friend bool operator==(const PeerRoute&, const PeerRoute&) = default;
};

// Whether a TCP connection can be opened. Each is answered once, by Node::probed().
struct Probe {
  ConnId conn;
  std::string host;
  std::uint16_t port = 0;
};

// The caller clears and reuses it.
struct Output {
  struct PeerMessage {
    PartitionId partition;
    raft::Message message;  // message.to says where
  };
  std::vector<DiskJob> disk;  // to node::Disk, in order
  std::vector<DiskJob>
      fetches;  // to another node::Disk of the same store, which waits for no write
  std::vector<DiskJob> transfers;    // within an iteration: from the partitions to TransferQueue
  std::vector<DiskJob> checkpoints;  // to a third node::Disk
  std::vector<PeerMessage> messages;
  std::vector<Forward> forwards;
  std::vector<dynamo::Message> leaderless;  // each names its receiver
  std::vector<Query> queries;
  std::vector<Answer> answers;
  std::optional<std::vector<FaultRule>> fault_rules;  // the ones in force from now on
  std::vector<FaultCall> fault_calls;
  bool greet_again = false;  // replica() is another one: peers must shake hands with this node anew
  std::vector<NodeId> parted;                   // there is an objection to them now: both links end
  std::optional<std::vector<PeerRoute>> peers;  // all other nodes from now on
  bool peer_passwords_changed = false;          // Node::peer_passwords()
  std::vector<Probe> probes;
  bool removed = false;  // from the cluster: shut down as on SIGTERM
  std::vector<LogLine> log;
  Instant wake_at = Instant::max();
  std::string
      fatal;  // not empty: stop the process with this text; nothing more may be acknowledged

  void clear();
};

}  // namespace kvorum::node
