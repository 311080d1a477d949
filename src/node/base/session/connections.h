// The client connections as the node sees them. Implemented by net/ and sim/.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "base/time.h"
#include "model/reply.h"
#include "node/base/client_memory.h"
#include "node/base/options.h"

namespace kvorum::node {

// What INFO tells of clients, of all protocols; since the start where it is no count of now.
struct ClientFigures {
  std::size_t connected = 0;
  std::size_t limit = 0;        // of them
  std::size_t unencrypted = 0;  // of them, on a port that has TLS
  std::uint64_t accepted = 0;   // connections
  std::uint64_t refused = 0;    // beyond the limit
  std::uint64_t bytes_in = 0;
  std::uint64_t bytes_out = 0;
  ErrorCounts errors{};  // that the node answered
  // Of the event loop that serves them: in elapsed time, and in CPU time.
  Duration longest_iteration{};
  Duration longest_iteration_cpu{};
};

struct ClientSocket {
  std::string local_address;
  int descriptor = -1;
};

class Connections {
 public:
  virtual ~Connections() = default;
  // Writer into the connection's output. Replies come in the order of its requests, each written
  // whole before the next.
  virtual ReplyWriter& reply(ConnId conn) = 0;
  // Completes the oldest open request without a reply.
  virtual void omit_reply(ConnId) {}
  // Begins a message that answers no request, between two replies. Returns the writer for its
  // elements, or null if the connection takes no such messages.
  virtual ReplyWriter* push(ConnId, std::size_t /*elements*/) { return nullptr; }
  // Pushes the same bulk strings to each of these connections.
  virtual void broadcast(std::span<const ConnId> conns, std::span<const ByteView> elements) {
    for (const auto conn : conns) {
      if (auto* writer = push(conn, elements.size())) {
        for (const auto element : elements) {
          writer->bulk(element);
        }
      }
    }
  }
  // Sends one line that answers no request to each of them, between two replies.
  virtual void broadcast_status(std::span<const ConnId> conns, ByteView text) {
    for (const auto conn : conns) {
      reply(conn).status(text);
    }
  }
  // Discards so many of the next replies.
  virtual void mute(ConnId, std::uint64_t /*replies*/) {}
  virtual void set_protocol(ConnId conn, int version) = 0;  // 2 or 3, from the next reply on
  virtual void close_after_replies(ConnId conn) = 0;        // QUIT, protocol errors
  // A protocol that names its user and keyspace in every request has to look them up again.
  virtual void on_session_outdated(ConnId) {}
  // During Node::request(): whether bytes of a further request have arrived with this one.
  virtual bool has_more_input(ConnId) { return false; }
  // If the request that is being dispatched is the wait of an HTTP watch: its prefix, which may be
  // empty. It is valid until the reply.
  virtual std::optional<ByteView> watched_prefix(ConnId) { return std::nullopt; }
  // Whether the client has read enough of its replies to get the next one. If not, Node::room()
  // tells when.
  virtual bool has_room(ConnId conn) = 0;
  // Whether there is client memory for a reply of this size. If not, Node::room() tells when.
  virtual bool has_memory(ConnId, std::size_t /*bytes*/) { return true; }
  // Soon, whatever it still should be sent.
  virtual void cut(ConnId conn) { close_after_replies(conn); }
  virtual std::size_t unread(ConnId) { return 0; }  // bytes of replies that wait for the client
  virtual void pause(
      bool on) = 0;  // stop (or go on) reading from all clients: the node's queues are full
  virtual ClientSocket socket(ConnId) { return {}; }
  virtual ClientFigures figures() const { return {}; }
  virtual std::uint64_t error_replies() const { return figures().errors.total; }
  virtual void reset_figures() {}
  // When the node's TLS certificate, or a CA in its chain, expires. Empty without a certificate.
  virtual std::optional<WallMs> certificate_expiry() const { return std::nullopt; }

  ClientMemory& memory() { return memory_; }
  // For a new connection. Its buffers may already be charged to the account.
  virtual AccountPtr open_account(ConnId) { return memory_.open_account(); }

 private:
  ClientMemory memory_;
};

}  // namespace kvorum::node
