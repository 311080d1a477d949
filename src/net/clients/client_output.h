// A client's unsent replies and messages. A long message for many receivers is stored once, and
// their outputs refer to it.
#pragma once

#include <array>
#include <cstddef>
#include <list>
#include <memory>

#include "base/bytes.h"
#include "net/clients/transport.h"
#include "net/out_buffer.h"
#include "node/base/client_memory.h"

namespace kvorum::net {

// Charged once, for as long as any output refers to it.
struct SharedOutput {
  Bytes bytes;
  node::Charge charge;
};

class ClientOutput {
 public:
  Bytes& bytes() { return tail_.bytes(); }  // append only
  void append(std::shared_ptr<const SharedOutput> message);

  std::size_t unsent() const { return queued_bytes_ + tail_.unsent(); }
  // Without the shared messages.
  std::size_t memory_bytes() const { return segment_memory_bytes_ + tail_.capacity(); }
  // Of the shared messages that it refers to.
  std::size_t shared_bytes() const { return shared_bytes_; }

  // Sends what the transport takes at once.
  OutBuffer::Sent send(Transport& transport) {
    return segments_.empty() ? tail_.send(transport) : send_segments(transport);
  }
  // Appends both, but copies only what the transport does not take at once. Returns how many bytes
  // it took. A lost connection is left for send() to report.
  std::size_t send_with(Transport& transport, ByteView value, ByteView end);
  // Drops what is unsent, and frees the buffer.
  void clear();

 private:
  static constexpr std::size_t kKeptBytes = std::size_t{16} << 10;
  // Short segments are sent together. TLS repeats a write with at least the same bytes, so this is
  // no less than one of its records.
  static constexpr std::size_t kGatherBytes = std::size_t{32} << 10;

  struct Segment {
    Bytes own;
    std::shared_ptr<const SharedOutput> shared;

    ByteView bytes() const { return shared != nullptr ? shared->bytes : own; }
    std::size_t memory_bytes() const;
  };

  void push(Segment segment);
  OutBuffer::Sent send_segments(Transport& transport);
  ByteView gather(std::array<char, kGatherBytes>& buffer) const;
  void consume(std::size_t count);

  std::list<Segment> segments_;  // ahead of tail_; allocates nothing while it is empty
  std::size_t sent_bytes_ = 0;   // of the first segment
  std::size_t queued_bytes_ = 0;
  std::size_t segment_memory_bytes_ = 0;
  std::size_t shared_bytes_ = 0;
  OutBuffer tail_{kKeptBytes};
};

// One message on its way into the outputs of its receivers.
class Broadcast {
 public:
  // `encoded` is RESP2: an array of bulk strings, or one line.
  Broadcast(node::ClientMemory& memory, Bytes encoded, std::size_t receivers);

  std::size_t size() const { return encoded_.size(); }
  void append_to(ClientOutput& output, bool is_resp3);

 private:
  // A shorter message costs less to copy than to refer to.
  static constexpr std::size_t kMinSharedBytes = 1024;

  node::ClientMemory& memory_;
  Bytes encoded_;
  bool is_array_;
  bool is_shared_;
  std::array<std::shared_ptr<const SharedOutput>, 2> shared_;  // as RESP2 and RESP3
};

}  // namespace kvorum::net
