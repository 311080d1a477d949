// One connection's protocol: turns a client's bytes into requests to the node, and the node's
// replies into bytes for the client. RESP, HTTP and the small ones are fronts over the same
// requests; whoever owns the sockets (net/) sees this alone. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"
#include "model/reply.h"
#include "wire/long_output.h"

namespace kvorum::wire {
struct ScannedRequests;
}

namespace kvorum::front {

// How long the small protocols wait for the rest of a request.
inline constexpr Duration kPatience = std::chrono::seconds(60);

class Front {
 public:
  enum class Status : std::uint8_t {
    kNeedMore,  // no whole request is left
    kRequest,   // args() is one for the node, which owes a reply to it
    kRefused,   // the node is to answer error() in its place, and the connection goes on
    kFatal,     // the same, and the connection ends with it
    kAnswered,  // answered here; there may be more
    kWaits,     // for a reply of the node before the next request can be told
  };

  virtual ~Front() = default;

  // Appends bytes, borrowed until keep(). Not between next() and the use of its args().
  virtual void feed(ByteView bytes) = 0;
  // The same, with the RESP requests that an I/O thread found in them.
  virtual void feed_scanned(ByteView bytes, const wire::ScannedRequests&) { feed(bytes); }
  virtual void keep() = 0;
  virtual Status next() = 0;
  // Of the last kRequest, until the next call of feed(), keep() or next(). At least one argument.
  virtual std::span<const ByteView> args() const = 0;
  // Whether the next request is a further read of the same client request.
  virtual bool continues_read() const { return false; }
  // After kRequest: whether more input follows, which will not wait for the reply.
  virtual bool has_more_input() const { return false; }
  // If the last request is the wait of a watch, the prefix that it waits for; until the reply.
  virtual std::optional<ByteView> watched_prefix() const { return std::nullopt; }
  // Of the last kRefused or kFatal.
  virtual const Error& error() const = 0;

  // Where the node's replies go, in the order of the requests, and how many came whole.
  virtual ReplyWriter& writer() = 0;
  virtual std::uint64_t replies() const = 0;  // Begins a message that answers no request; its
                                              // elements go to writer(). Returns false if the
  // protocol has no such messages.
  virtual bool push(std::size_t /*elements*/) { return false; }
  // The version of RESP in which such messages are encoded; 0 for other protocols.
  virtual int resp_version() const { return 0; }
  virtual void set_long_output(const wire::LongOutput&) {}
  // Discards so many of the next replies.
  virtual void mute(std::uint64_t /*replies*/) {}

  // The connection ends once what was written so far is sent.
  virtual bool finished() const { return false; }
  // The node ends the connection, and sends no further reply.
  virtual void on_closing() {}

  // RESP's version, 2 or 3, from the next reply on.
  virtual void set_protocol(int) {}
  // The connection's user has changed, or its keyspace may have been dropped.
  virtual void on_session_outdated() {}

  // Part of a request is here, and the rest is not.
  virtual bool within_request() const = 0;
  // After kNeedMore, for a client that has not authenticated and is owed no reply. If more than so
  // many bytes of a request are buffered, drops the request, which gets this error, or first sends
  // the request's own credentials. Returns whether next() has that to do.
  virtual bool refuse_above(std::size_t /*bytes*/, const Error&) { return false; }

  struct Memory {
    std::size_t input_bytes = 0;
    std::size_t reply_bytes = 0;  // that are not in the output yet
  };
  virtual Memory memory() const = 0;
  // After kNeedMore: what input_bytes will be when the announced rest of the request has arrived.
  virtual std::size_t needed_bytes() const { return 0; }
  // Those bytes are charged, so a long value may get its whole buffer at once.
  virtual void expect_needed() {}
  // After keep(): where to receive the next bytes so that feed() need not copy them. May be empty.
  virtual std::span<char> room() { return {}; }
  // After needed_bytes() returned more than 0: drops the request, which gets this error from
  // next(). Returns false if the request must not be refused.
  virtual bool refuse_incomplete(const Error&) { return false; }

  // How long the client may take: within a request from its first byte, else between two.
  virtual Duration patience() const { return Duration::max(); }
  // It took longer: says so, if the protocol has words for it. The connection ends then.
  virtual void expire() {}
  // Writes the error that ends a connection whose pipeline is too long. No reply is outstanding.
  virtual void reject_pipeline(const Error& error) { writer().error(error); }
};

// Makes the front of a new connection, whose output it appends to.
using Factory = std::function<std::unique_ptr<Front>(Bytes& out)>;

}  // namespace kvorum::front
