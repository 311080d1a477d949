// What nodes exchange for pub/sub (docs/internals/wire.md).
#pragma once

#include <cstdint>
#include <optional>

#include "base/codec.h"
#include "node/pubsub/topics.h"

namespace kvorum::node {

struct RelayFrame {
  std::uint64_t process = 0;  // identifies this start of the sender
  std::uint64_t first = 0;    // the oldest batch that it may still send
  std::uint64_t losses = 0;   // grows whenever the receiver may have missed a message
  std::uint64_t acked_process = 0;
  std::uint64_t acked = 0;  // the last batch of that process which the sender has completed
  std::uint64_t seq = 0;    // of this batch; 0: the frame is only an acknowledgement
  ByteView records = {};
};

// As the command of a Query.
Bytes encode(const RelayFrame& frame);
// Empty for any other command.
std::optional<RelayFrame> decode_relay_frame(ByteView command);

struct RelayRecord {
  enum class Type : std::uint8_t {
    kMessage = 0,   // kind, name, payload
    kCount = 1,     // kind, name; number = the sender's subscribers
    kReset = 2,     // all counts follow; number = 1 if the sender confirmed some unannounced
    kTracking = 3,  // number = whether the sender has tracking clients
    kBarrier = 4,   // later records wait until `partition` has applied the index `number`
    // From the node that led a placed `partition` in `term` (relayed_logs.h).
    kTermBegin = 5,  // number = the last earlier term that may have had messages
    kLogged = 6,     // kind, name, payload
    kTermEnd = 7,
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

}  // namespace kvorum::node
