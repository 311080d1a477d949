// Frames between nodes: length, checksum, version, a short protobuf head, then raw bytes
// (docs/internals/wire.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "dynamo/message.h"
#include "model/cluster/fault.h"
#include "model/cluster/forward.h"
#include "model/cluster/query.h"
#include "raft/message.h"
#include "wire/heartbeats.h"
#include "wire/stream_buffer.h"

namespace kvorum::wire {

inline constexpr std::uint8_t kFrameVersion = 1;
// Of entries, runs, commands and leaderless messages inside; nodes must agree on it. 2: a
// leaderless read tells the fingerprints of what its asker has, and is sent only the rows that
// differ.
inline constexpr std::uint32_t kPeerFormat = 2;
inline constexpr std::size_t kFramePrefixBytes = 12;  // length u32, checksum u64
// Behind the prefix: what no frame may pass, whatever is configured. A frame must hold the longest
// run, which cannot be cut: one request, of up to 512 MiB where values may be so long, behind up to
// kMaxEntryBytes of others.
inline constexpr std::size_t kMaxFrameBytes = std::size_t{640} << 20;
// Of each kind in a leaderless message: an empty row takes 2 bytes in a frame, and 32 times that in
// memory.
inline constexpr std::size_t kMaxDynamoItems = std::size_t{1} << 20;
inline constexpr std::size_t kMaxHelloBytes = 32768;  // of a frame before the handshake

// Append one frame. False: it would pass kMaxFrameBytes, and nothing was appended.
bool encode_message(PartitionId partition, const raft::Message& message, Bytes& out);
bool encode_dynamo(const dynamo::Message& message, Bytes& out);  // nor kMaxDynamoItems
bool encode_forward(const Forward& forward, Bytes& out);
bool encode_fault(const FaultFrame& fault, Bytes& out);
bool encode_query(const Query& query, Bytes& out);
bool encode_answer(const Answer& answer, Bytes& out);
void encode_hello(const PeerHello& hello, Bytes& out);

// A long payload travels in parts, so that it is not copied and heartbeats can pass between them.
// The frame directly after the last part owns it: a Forward with empty runs, a message whose last
// entry is empty, or a leaderless message without rows.
inline constexpr std::size_t kPartBytes = std::size_t{256} << 10;
inline constexpr std::size_t kMaxPayloadBytes = UINT32_MAX;
// Appends the frame without `part` itself, which has to follow it.
void encode_part_head(ByteView part, std::size_t payload_bytes, Bytes& out);

// A wrapper owns a payload that is itself one frame. The
// receiver of a mark sends one MarkAnswer back over the same connection.
void encode_wrapper(Bytes& out);
void encode_mark(Bytes& out);
enum class MarkAnswer : char { kOnTime, kLate };  // the receiver's event loop

struct PeerMessage {
  PartitionId partition;
  raft::Message message;
};
using Frame =
    std::variant<PeerHello, PeerMessage, Forward, dynamo::Message, FaultFrame, Query, Answer>;

class FrameParser {
 public:
  explicit FrameParser(std::size_t max_frame_bytes = kMaxFrameBytes)
      : max_frame_bytes_(max_frame_bytes) {}

  void set_max_frame_bytes(std::size_t bytes) { max_frame_bytes_ = bytes; }

  // A new stream begins.
  void reset() {
    buffer_.clear();
    error_.reset();
    payload_ = {};
    payload_bytes_ = 0;
    heartbeats_.clear();
    marks_ = 0;
  }

  // Appends bytes, borrowed until keep().
  void feed(ByteView bytes) { buffer_.feed(bytes); }
  void keep() { buffer_.keep(); }
  // See StreamBuffer::room().
  std::span<char> room() { return buffer_.room(); }

  // The next frame; empty: feed more. After an error (kProtocol, or kFormat for another version)
  // the stream is of no further use, and every call gives the same error.
  Result<std::optional<Frame>> next();

  std::size_t buffered() const { return buffer_.rest().size(); }
  std::size_t part_bytes() const { return payload_.size(); }
  bool has_parts() const { return payload_bytes_ > 0; }
  // How many marks next() has passed since the last call.
  std::size_t take_marks() { return std::exchange(marks_, 0); }

 private:
  // Empty for a part or a mark, and for a batch of heartbeats, whose messages next() returns one by
  // one.
  Result<std::optional<Frame>> decode(ByteView bytes);
  Result<void> add_part(ByteView part, std::size_t payload_bytes);
  Result<void> attach_payload(Frame& frame);
  Result<std::optional<Frame>> unwrap();

  HeartbeatBatch heartbeats_;
  Bytes payload_;
  std::size_t payload_bytes_ = 0;  // once it is complete
  std::size_t marks_ = 0;
  std::size_t max_frame_bytes_;
  StreamBuffer buffer_;
  std::optional<Error> error_;
};

}  // namespace kvorum::wire
