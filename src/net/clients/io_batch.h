// What the logic thread and an I/O thread send each other.
//
// Each direction of a connection has a window, as in TCP: the sender stops when that many of its
// bytes are unacknowledged. Acknowledgements are sent in large steps, so that a small request and
// its reply cost one message each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "net/clients/socket_transport.h"
#include "node/base/options.h"
#include "wire/resp_scanner.h"

namespace kvorum::net {

inline constexpr std::size_t kInputWindowBytes = kReadBytes;
inline constexpr std::size_t kOutputWindowBytes = std::size_t{1} << 20;
inline constexpr std::size_t kAcknowledgeBytes = std::size_t{64} << 10;
// A connection begins with a narrow input window. The logic thread acknowledges the rest, as if it
// had been received, once the transport is not narrow.
inline constexpr std::size_t kWithheldInputBytes = kInputWindowBytes - kNarrowBytes;
// A batch with so many bytes is published before the end of the event-loop iteration.
inline constexpr std::size_t kFullBatchBytes = std::size_t{512} << 10;

// From the logic thread. Only kClose makes an I/O thread close a socket, so the descriptor
// identifies the connection, and the logic thread may ask the kernel for its addresses.
struct IoOrders {
  enum class Kind : std::uint8_t {
    kOpen,            // the next one of `opened`
    kSend,            // the next `size` of `bytes`
    kConsumed,        // acknowledges `size` bytes of input
    kWithheld,        // takes back such an acknowledgement
    kAcknowledgeAll,  // from now on, acknowledge output at once
    kEnd,
    kClose,
  };
  struct Order {
    Kind kind;
    int socket;
    std::size_t size;
  };
  struct Opened {
    node::ConnId conn;
    AcceptedSocket accepted;
  };

  void clear() {
    orders.clear();
    opened.clear();
    bytes.clear();
  }

  std::vector<Order> orders;
  std::vector<Opened> opened;
  Bytes bytes;
};

// From an I/O thread.
struct IoEvents {
  enum class Kind : std::uint8_t {
    kReceived,    // `received`, with the next `size` of `bytes`
    kSent,        // acknowledges `size` bytes of output; `unsent` more wait for room in the socket
    kSendFailed,  // all further output is dropped; the input goes on to its end
    kHungUp,
    kHandshakeDone,
  };
  struct Event {
    Kind kind;
    int socket;
    node::ConnId conn;  // the descriptor may belong to a newer connection when this arrives
    std::size_t size = 0;
    std::size_t unsent = 0;
    std::size_t buffer_bytes = 0;  // allocated for those
    Received::Kind received = Received::Kind::kNothing;
    bool is_resp = false;
    wire::RequestScanner::Range scanned = {};
  };

  void clear() {
    events.clear();
    bytes.clear();
    scanner.clear();
  }

  std::vector<Event> events;
  Bytes bytes;
  wire::RequestScanner scanner;
};

}  // namespace kvorum::net
