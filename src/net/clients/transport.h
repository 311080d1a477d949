// How a ClientSession reaches its socket: directly (socket_transport.h), or through an I/O thread
// (io_channel.h). Both behave like a non-blocking socket with edge-triggered events.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "wire/resp.h"

namespace kvorum::net {

// The usual size of the buffer for receive(). A transport that reads ahead needs all of it.
inline constexpr std::size_t kReadBytes = std::size_t{256} << 10;
// What a narrow transport receives at once, and buffers in each direction.
inline constexpr std::size_t kNarrowBytes = std::size_t{16} << 10;

// A long value that is sent from where it is, between the bytes before and behind it.
using Pieces = std::array<ByteView, 3>;

// Calls `send` for each piece until it takes less than all. Results are as of Transport::send().
template <class Send>
std::optional<std::size_t> send_each(const Pieces& pieces, Send send) {
  std::size_t total = 0;
  for (const auto piece : pieces) {
    const auto count = piece.empty() ? std::optional<std::size_t>(0) : send(piece);
    if (!count) {
      return std::nullopt;
    }
    total += *count;
    if (*count < piece.size()) {
      break;
    }
  }
  return total;
}

struct Received {
  enum class Kind : std::uint8_t {
    kData,
    kNothing,
    kEnd,        // the client sends no more
    kBroken,     // the connection is lost
    kTlsFailed,  // the same; `bytes` has the reason
    kPlainText,  // the client does not use the port's TLS; if that is required, its input is lost
  };

  Kind kind = Kind::kNothing;
  bool more = false;    // the next call may return something without another event
  ByteView bytes = {};  // valid until the next call, or until the event's handler returns
  wire::ScannedRequests scanned = {};
};

class Transport {
 public:
  virtual ~Transport() = default;

  virtual Received receive(std::span<char> buffer) = 0;
  // Returns how many bytes it took, or nothing if the connection is lost; receive() then returns
  // what had arrived, and the end. If it took fewer than all, a writable event follows.
  virtual std::optional<std::size_t> send(ByteView bytes) = 0;
  // The same, but it may also take nothing because it prefers one buffer; no event follows then.
  virtual std::optional<std::size_t> send_pieces(const Pieces& pieces) {
    return send_each(pieces, [this](ByteView piece) { return send(piece); });
  }
  // Whether the kernel has all that send() took. If not, a writable event follows.
  virtual bool is_flushed() { return true; }
  // Bytes that send() took, and for which the kernel has no room.
  virtual std::size_t unsent() const { return 0; }
  // Closes the sending side. Further input is discarded.
  virtual void end() = 0;
  virtual void close() = 0;
  // On a TLS port: the client has not completed a handshake, or begun with plain text.
  virtual bool in_handshake() const = 0;

  struct Memory {
    std::size_t input_bytes = 0;
    std::size_t output_bytes = 0;
  };
  // Of its own buffers.
  virtual Memory memory() const { return {}; }
  // Whether it reads ahead of receive(), up to kReadBytes unless it is narrow.
  virtual bool reads_ahead() const { return false; }
  // Limits that to kNarrowBytes at once, until a receive() that is not narrow.
  virtual void shrink_window() {}
  // Trades throughput for memory, in the calls that follow.
  void set_narrow(bool narrow) { is_narrow_ = narrow; }

 protected:
  bool is_narrow() const { return is_narrow_; }

 private:
  bool is_narrow_ = false;
};

}  // namespace kvorum::net
