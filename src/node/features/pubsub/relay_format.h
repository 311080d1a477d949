// What nodes exchange for pub/sub (docs/internals/wire.md).
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "model/cluster/peer_command.h"
#include "model/entry.h"
#include "node/features/pubsub/topics.h"

namespace kvorum::node {

struct RelayFrame {
  static constexpr PeerOp kOp = PeerOp::kRelay;
  std::uint64_t process = 0;  // identifies this start of the sender
  std::uint64_t first = 0;    // the oldest batch that it may still send
  std::uint64_t losses = 0;   // grows whenever the receiver may have missed a message
  std::uint64_t acked_process = 0;
  std::uint64_t acked = 0;  // the last batch of that process which the sender has completed
  std::uint64_t seq = 0;    // of this batch; 0: the frame is only an acknowledgement
  ByteView records = {};

  static void each_field(auto& self, auto& field) {
    field(self.process, self.first, self.losses, self.acked_process, self.acked, self.seq);
    field.rest(self.records);
  }
};

struct RelayRecord {
  enum class Type : std::uint8_t {
    kMessage = 0,   // kind, name, payload
    kCount = 1,     // kind, name; number = the sender's subscribers
    kReset = 2,     // all counts follow; number = 1 if the sender confirmed some unannounced
    kTracking = 3,  // number = a TrackingDemand
    kBarrier = 4,   // later records wait until `partition` has applied the index `number`
    // From the node that led a placed `partition` in `term` (relayed_logs.h).
    kTermBegin = 5,  // number = the last earlier term that may have had messages; payload =
                     // RecentChannels
    kLogged = 6,     // kind, name, payload
    kTermEnd = 7,
    kProgress = 8,  // the term's messages up to the index `number` have been relayed
    kChanges = 9,   // payload = a ChangedRange
  };

  Type type = Type::kMessage;
  TopicKind kind = TopicKind::kChannel;
  ByteView name = {};
  ByteView payload = {};
  std::uint64_t number = 0;
  std::uint32_t partition = 0;
  std::uint64_t term = 0;  // encoded only from kTermBegin on
};

void encode(const RelayRecord& record, Bytes& out);
bool decode(Reader& reader, RelayRecord& record);

// What a node's tracking clients need from its peers.
enum class TrackingDemand : std::uint8_t {
  kNone = 0,
  kCommits = 1,  // prompt news of the commits in its replicas
  kChanges = 2,  // and the changed keys of the other partitions
};

// No command of that entry has a later position.
inline LogPosition end_of_entry(Index index) { return LogPosition::at(index, UINT16_MAX); }

struct ChangedKey {
  Bytes key;
  LogPosition logged_at;
  bool is_exact = false;  // the position is that of the command, and not just the end of its entry

  static void each_field(auto& self, auto& field) {
    field(self.key, self.logged_at.packed, self.is_exact);
  }
};

// What a range of a partition's log has changed.
struct ChangedRange {
  Index after;
  Index through;
  bool is_heartbeat = false;  // a majority has recently confirmed the sender as the leader
  Index flushed_at = {};      // all keys may have changed up to this entry
  std::vector<ChangedKey> changes = {};

  static void each_field(auto& self, auto& field) {
    field(self.after, self.through, self.is_heartbeat, self.flushed_at);
    field.rest(self.changes);
  }
};

}  // namespace kvorum::node
