// Heartbeats of many Raft groups, and the replies to them, as one frame (docs/internals/wire.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "raft/message.h"

namespace kvorum::wire {

// Collects messages from one node to another, or holds those of a received frame.
class HeartbeatBatch {
 public:
  static constexpr std::size_t kMaxMessages = 4096;

  // Returns false, and changes nothing, if the message has fields that a batch lacks or does not
  // belong in this one.
  bool add(PartitionId partition, const raft::Message& message);
  bool empty() const { return taken_ == beats_.size(); }
  void clear();
  // Appends the frame.
  void encode(Bytes& out) const;

  // Replaces the contents. After an error it is empty.
  Result<void> decode(NodeId from, NodeId to, WallMs wall, bool has_send_times, ByteView body);
  // Removes the first message into `message`, which must have its default values.
  PartitionId take(raft::Message& message);

 private:
  struct Beat {
    PartitionId partition;
    bool is_reply = false;
    Term term;
    Index commit;
    std::uint64_t round = 0;
    WallMs log_time;
    Instant sent_at;
  };

  NodeId from_;
  NodeId to_;
  WallMs wall_;
  std::vector<Beat> beats_;
  std::size_t taken_ = 0;
  mutable Bytes body_;  // keeps its capacity
};

}  // namespace kvorum::wire
