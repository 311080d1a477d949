// One client's connection: its requests go to the node as they are parsed, its replies leave once
// per turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "front/front.h"
#include "net/client_backlog.h"
#include "net/out_buffer.h"
#include "net/poller.h"
#include "net/transport.h"
#include "node/node.h"

namespace kvorum::net {

class ClientPort;

class ClientSession : public std::enable_shared_from_this<ClientSession> {
 public:
  // Of one request, or of waiting requests, from a client that has not authenticated.
  static constexpr std::size_t kMaxUnauthenticatedBytes = std::size_t{64} << 10;

  ClientSession(ClientPort& port, int socket, std::unique_ptr<Transport> transport,
                node::ConnId id);

  node::ConnId id() const { return id_; }
  int socket() const { return socket_; }
  std::size_t unsent() const { return closed_ ? 0 : out_.unsent() + transport_->unsent(); }
  // Whether the kernel has all its output. If not, flush() is called when it has more of it.
  bool is_flushed();

  void on_ready(Poller::Events events);
  // Goes on where it stopped: requests that wait in memory first, then the socket.
  void go_on();
  // Sends what the node answered; then closes, or goes on, where that is what it waited for.
  void flush();
  // At once, whatever waits.
  void close();
  // Cuts the client off if its unsent replies are over their bound and it has read none of them
  // since it was watched.
  void check_slow();
  // Ends the connection if its client takes longer than the front's patience.
  void check_patience(Instant now);

  // Where the node's next reply goes; null once nothing more may be sent.
  ReplyWriter* writer();
  // Whether the client reads its replies, so that more may be written; else the node is told when.
  bool has_room();
  ReplyWriter* push(std::size_t elements) {
    auto* const out = writer();
    return out != nullptr && front_->push(elements) ? out : nullptr;
  }
  void push_encoded(ByteView array) {
    if (writer() != nullptr) {
      front_->push_encoded(array);
    }
  }
  void push_status(ByteView text) {
    if (writer() != nullptr) {
      front_->push_status(text);
    }
  }
  void mute(std::uint64_t replies) { front_->mute(replies); }
  void omit_reply() { --requests_; }
  void set_protocol(int version) { front_->set_protocol(version); }
  void on_passwords_changed() { front_->on_passwords_changed(); }
  void close_after_replies() { closing_ = true; }
  void cut() { cut_ = true; }  // with the next flush()

  bool dirty = false;        // flush() is due this turn; the port keeps it
  bool waiting = false;      // go_on() is due next turn; the port keeps it
  bool unencrypted = false;  // although the port has TLS; the port keeps it

 private:
  static constexpr std::size_t kKeptOutput = 16384;
  static constexpr int kReadsPerTurn = 4;
  static constexpr Duration kGreetingPatience = 10s;       // of TLS
  static constexpr std::uint64_t kRequestsPerTurn = 1024;  // so that no client starves the others
  // Requests without an answer. Fewer for a client whose answers are large, as all of them may come
  // in one turn.
  static constexpr std::uint64_t kMaxOpen = 1024;
  static constexpr std::uint64_t kFirstOpen = 4;

  void read();
  void read_socket();
  bool wants_input() const;
  bool is_output_blocked() const;
  bool ignores_input() const { return pipeline_rejected_ || fatal_ || closing_; }
  void check_deadlock(Instant now);
  bool is_backlog_full() const;
  void take(ByteView bytes, const wire::ScannedRequests& scanned);
  bool limit_unauthenticated();
  void parse();
  bool may_parse() const;
  std::uint64_t open() const { return requests_ - front_->replies(); }
  void adapt_window();
  void watch();
  void cut_off();
  bool close_if_abandoned();
  void after_flush();
  void end_politely();
  void discard();

  ClientPort& port_;
  int socket_;  // -1 once it is closed
  std::unique_ptr<Transport> transport_;
  node::ConnId id_;
  OutBuffer out_{kKeptOutput};
  std::unique_ptr<front::Front> front_;
  ClientBacklog backlog_;
  // When the backlog was found full, if the client has read nothing since.
  Instant deadlocked_since_ = Instant::max();
  bool pipeline_rejected_ = false;  // an error follows the replies to what the front already has

  std::size_t unchecked_bytes_ = 0;         // parsed since the client was last seen authenticated
  std::uint64_t requests_ = 0;              // given to the node, except those with an omitted reply
  std::uint64_t flushed_replies_ = 0;       // at the last flush
  std::size_t flushed_unsent_ = 0;          // bytes left over by the last flush
  std::size_t watched_unsent_ = 0;          // when check_slow() was last due, or asked for
  std::optional<std::size_t> overflow_at_;  // unsent bytes; set while above output_limit_bytes
  std::uint64_t window_ = kFirstOpen;       // how many requests may be open
  std::uint64_t turn_ = 0;                  // in which it was last served
  std::uint64_t left_this_turn_ = kRequestsPerTurn;
  Instant quiet_since_;          // nothing is owed to the client, and no request became whole
  bool within_request_ = false;  // all that time
  bool hungry_ = true;           // no whole request waits in the parser
  bool readable_ = false;        // the socket may have more
  bool hung_up_ = false;         // and behind that its end
  bool writing_ = false;         // waiting until the socket takes more
  bool eof_ = false;             // the client will send no more
  bool fatal_ = false;           // what it sent made no sense; the rest is ignored
  bool closing_ = false;         // ends once its output is sent
  bool cut_ = false;             // ends with the next flush()
  bool overflow_ = false;        // to be cut off: more replies came while too many were unread
  bool watched_ = false;         // check_slow() is due
  bool wants_room_ = false;      // the node waits for has_room()
  bool closed_ = false;          // the node does not know it any more
};

}  // namespace kvorum::net
