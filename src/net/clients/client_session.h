// One client's connection: its requests go to the node as they are parsed, its replies leave once
// per turn, or sooner if they are long.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "base/fiber.h"
#include "front/front.h"
#include "net/clients/client_backlog.h"
#include "net/clients/client_output.h"
#include "net/clients/transport.h"
#include "net/poller.h"
#include "node/node.h"

namespace kvorum::net {

class ClientPort;

class ClientSession : public std::enable_shared_from_this<ClientSession> {
 public:
  // Of one request, or of waiting requests and unsent replies together, for a client that has not
  // authenticated.
  static constexpr std::size_t kMaxUnauthenticatedBytes = std::size_t{64} << 10;

  ClientSession(ClientPort& port, int socket, std::unique_ptr<Transport> transport,
                node::ConnId id);

  node::ConnId id() const { return id_; }
  int socket() const { return socket_; }
  std::size_t unsent() const { return closed_ ? 0 : out_.unsent() + transport_->unsent(); }
  // Whether the kernel has all its output. If not, flush() is called when it has more of it.
  bool is_flushed();
  bool is_socket_full() const { return writing_; }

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

  bool has_more_input() const { return !closed_ && front_->has_more_input(); }
  // Where the node's next reply goes; null once nothing more may be sent.
  ReplyWriter* writer();
  // Whether the client reads its replies, so that more may be written; else the node is told when.
  bool has_room();
  ReplyWriter* push(std::size_t elements);
  void push(Broadcast& message);
  void mute(std::uint64_t replies) { front_->mute(replies); }
  void omit_reply() { --requests_; }
  void set_protocol(int version) { front_->set_protocol(version); }
  void on_session_outdated() { front_->on_session_outdated(); }
  std::optional<ByteView> watched_prefix() const {
    return closed_ ? std::nullopt : front_->watched_prefix();
  }
  void close_after_replies() {
    closing_ = true;
    front_->on_closing();
  }
  void cut() { cut_ = true; }  // with the next flush()

  // Client memory (client_session_memory.cc).
  node::ClientAccount& account() const { return *account_; }
  // What disconnecting it could free: its account, and the messages that it shares with others.
  std::size_t memory_bytes() const { return account_->bytes() + out_.shared_bytes(); }
  void update_charges();
  // Frees the buffer that it keeps for the next replies.
  void trim();
  // Whether a reply of this size may be written. If not, the node is told when.
  bool has_memory(std::size_t bytes);
  // The memory that it waited for is available.
  void resume();
  // Whether its memory goes away once it is served. Messages and blocked requests are open-ended.
  bool may_overdraw() const;
  // Since when the client has neither completed its request nor read; else Instant::max().
  Instant stalled_since() const { return stalled_since_; }
  // Drops its buffers now, and closes it with the next flush().
  void evict();
  bool is_closed() const { return closed_; }
  bool is_ending() const { return closed_ || cut_; }

  bool dirty = false;            // flush() is due this turn; the port keeps it
  bool has_queued_push = false;  // the same, in this turn or a later one; the PushQueue keeps it
  bool waiting = false;          // go_on() is due next turn; the port keeps it
  bool unencrypted = false;      // although the port has TLS; the port keeps it
  std::size_t wanted_bytes = 0;  // that it waits for; the MemoryGuard keeps it

 private:
  // Replaces output_pause_bytes before authentication, and while client memory is short.
  static constexpr std::size_t kThrottledOutputBytes = std::size_t{8} << 10;
  // Less output is cheaper to copy than to send with a system call of its own.
  static constexpr std::size_t kMinEarlyBytes = std::size_t{64} << 10;
  static constexpr int kReadsPerTurn = 4;
  static constexpr Duration kGreetingPatience = 10s;  // of TLS
  // So that no client starves the others. A request with many keys or elements counts as several:
  // once more for every two arguments beyond kArgumentsPerRequest.
  static constexpr std::uint64_t kRequestsPerTurn = 1024;
  static constexpr std::size_t kArgumentsPerRequest = 8;
  // Work that a request reports (base/work.h) counts as one more request for each such amount.
  static constexpr std::uint64_t kWorkPerRequestNs = Fiber::kSliceNs / kRequestsPerTurn;
  // Requests without an answer. Fewer for a client whose answers are large, as all of them may come
  // in one turn. A request whose answer is known to be short widens the window by its own place.
  static constexpr std::uint64_t kMaxOpen = 1024;
  static constexpr std::uint64_t kFirstOpen = 4;

  void read();
  std::span<char> input_buffer();
  void read_socket();
  bool wants_input();
  bool is_output_full();
  bool is_output_blocked();
  bool ignores_input() const { return pipeline_rejected_ || fatal_ || closing_; }
  void check_deadlock(Instant now);
  bool is_backlog_full() const;
  void take(ByteView bytes, const wire::ScannedRequests& scanned);
  bool limit_unauthenticated();
  void parse();
  void submit(std::span<const ByteView> args, Now now);
  bool may_parse();
  std::uint64_t open() const { return requests_ - front_->replies(); }
  void adapt_window();
  void watch();
  void cut_off();
  void send();
  bool send_early(ByteView value, ByteView end);
  void count_sent(std::size_t bytes);
  void note_hang_up();
  void lose_output();
  bool close_if_abandoned();
  void after_flush();
  void end_politely();
  void discard();

  std::size_t fixed_bytes() const;
  bool has_authenticated();
  bool admit_wide_input();
  bool admit_wide_output();
  bool is_restricted();
  bool is_queue_full() const;
  bool reserve_input();
  void check_memory(Instant now);
  void release_memory();

  ClientPort& port_;
  int socket_;  // -1 once it is closed
  std::unique_ptr<Transport> transport_;
  node::ConnId id_;
  ClientOutput out_;
  std::unique_ptr<front::Front> front_;  // null once it is closed
  ClientBacklog backlog_;

  struct Memory {
    node::Charge fixed;
    node::Charge input;
    node::Charge output;
    node::Charge window = {};        // for what the transport may read ahead; on the shared account
    bool has_long_input = false;     // since the last check_memory()
    std::size_t reserved_bytes = 0;  // for the whole of the incomplete request
    Instant waits_since = Instant::max();  // for that reservation
    std::uint64_t transferred_bytes = 0;   // in both directions, since the last check_memory()
  };
  node::AccountPtr account_;
  Memory memory_;
  Instant stalled_since_ = Instant::max();
  bool has_authenticated_ = false;  // at some time
  bool throttled_ = false;   // kThrottledOutputBytes applies, at least until the next flush()
  bool has_pushes_ = false;  // in its output

  // When the backlog was found full, if the client has read nothing since.
  Instant deadlocked_since_ = Instant::max();
  bool pipeline_rejected_ = false;  // an error follows the replies to what the front already has

  std::size_t unchecked_bytes_ = 0;         // parsed since the client was last seen authenticated
  std::uint64_t requests_ = 0;              // given to the node, except those with an omitted reply
  std::uint64_t flushed_replies_ = 0;       // at the last flush
  std::size_t flushed_unsent_ = 0;          // bytes left over by the last flush
  std::size_t early_bytes_ = 0;             // sent since the last flush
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
  bool congested_ = false;       // send_early() has left a rest since the last flush
  bool output_lost_ = false;     // the socket takes nothing any more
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
