// A port that clients connect to, and their sessions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "model/reply.h"
#include "net/clients/client_session.h"
#include "net/clients/io_channel.h"
#include "net/clients/memory_guard.h"
#include "net/clients/push_queue.h"
#include "net/descriptor_limit.h"
#include "net/expiry.h"
#include "net/listener.h"
#include "net/log_limit.h"
#include "net/loop.h"
#include "net/poller.h"
#include "net/server.h"
#include "node/node.h"

namespace kvorum::net {

class ClientPort {
 public:
  static constexpr std::size_t kMaxPorts = 8;
  // Of a ConnId: the client's slot. Above them the port's number, and a serial number, so that none
  // comes twice.
  static constexpr unsigned kSlotBits = 20;
  static constexpr std::size_t kMaxClients = std::size_t{1} << kSlotBits;

  // Of all ports together.
  struct Shared {
    node::ClientFigures& figures;
    MemoryGuard& guard;
    const DescriptorLimit& descriptors;
  };

  // `number`, from 0, tells the server's ports apart.
  ClientPort(Loop& loop, const ServerOptions& options, FrontPort front, std::size_t number,
             const Shared& shared);

  // For connections from now on; null: none.
  void set_tls(std::shared_ptr<const Tls> tls) {
    tls_ = front_.path.empty() && !front_.is_probe ? std::move(tls) : nullptr;
  }

  static std::size_t number_of(node::ConnId conn) {
    return conn.value() >> kSlotBits & (kMaxPorts - 1);
  }

  Result<void> open() {
    return front_.path.empty() ? listener_.open(front_.address) : listener_.open_unix(front_.path);
  }
  std::uint16_t port() const { return listener_.port(); }
  // Without channels, the port polls its sockets itself.
  void start(node::Node& node, const IoChannels& channels);
  void on_ready(node::ConnId conn, Poller::Events events);
  // No connection and no request is taken any more; what is owed is still answered.
  void stop_accepting() { listener_.close(); }
  void stop_reading() { shutting_down_ = true; }
  bool all_sent();

  // One turn: requests that waited for it, then, once the node has answered, everyone's replies.
  void begin_turn();
  void flush();

  ReplyWriter& reply(node::ConnId conn);
  ClientSession* find(node::ConnId conn);
  // Appends those that are not closed.
  void list_sessions(std::vector<ClientSession*>& sessions) const;
  void pause(bool on);

  // For sessions.
  const ServerOptions& options() const { return options_; }
  const std::string& plain_refusal() const { return front_.plain_refusal; }
  void note_tls_failure(int socket, ByteView why);
  void note_unencrypted(ClientSession& session, int socket);
  std::unique_ptr<front::Front> make_front(Bytes& out) const { return front_.make(out); }
  node::Node& node() { return *node_; }
  node::ClientFigures& figures() { return figures_; }
  MemoryGuard& guard() { return guard_; }
  bool has_tls() const { return tls_ != nullptr; }
  bool paused() const { return paused_ || shutting_down_; }
  std::uint64_t turn() const { return turn_; }
  std::array<char, kReadBytes>& read_buffer() { return *read_buffer_; }
  void schedule_turn() { loop_.schedule_turn(); }
  void serve_next_turn(ClientSession& session);
  void mark_dirty(ClientSession& session);
  // In its place, for a push message of about this size. The flush may follow some turns later.
  void mark_pushed(ClientSession& session, std::size_t bytes);
  // The node hears no more of it.
  void forget(ClientSession& session);
  // Its socket is closed.
  void release(ClientSession& session);
  void close_soon(std::shared_ptr<ClientSession> session);
  void watch(std::shared_ptr<ClientSession> session) { slow_.add(std::move(session)); }
  void on_drained();

 private:
  static constexpr Duration kPatienceCheck = 1s;
  static constexpr Duration kLinger =
      1s;  // between the last reply and the end of a connection that we close
  static constexpr std::size_t kMaxLingering = 1024;

  void accept(Socket socket);
  std::unique_ptr<Transport> make_transport(Socket socket, node::ConnId id);
  bool find_descriptor(Socket& socket);
  void refuse(Socket socket, const std::string& address, ByteView why);
  static std::size_t slot_of(node::ConnId conn);
  void check_patience();

  Loop& loop_;
  const ServerOptions& options_;
  FrontPort front_;
  std::size_t number_;
  Listener listener_;
  Poller poller_;
  std::shared_ptr<const Tls> tls_;
  node::Node* node_ = nullptr;
  const IoChannels* channels_ = nullptr;
  NoReply no_reply_;
  std::unique_ptr<std::array<char, kReadBytes>> read_buffer_;

  std::vector<std::shared_ptr<ClientSession>> slots_;
  std::vector<std::size_t> free_slots_;
  node::ClientFigures& figures_;
  MemoryGuard& guard_;
  const DescriptorLimit& descriptors_;
  LogLimit log_limit_;  // of refusals
  LogLimit tls_log_limit_;
  std::uint64_t serial_ = 0;
  std::uint64_t turn_ = 0;

  std::vector<std::shared_ptr<ClientSession>> dirty_;    // have replies to send
  std::vector<std::shared_ptr<ClientSession>> waiting_;  // go on next turn
  std::vector<std::shared_ptr<ClientSession>> batch_;    // of either, while it is worked off
  PushQueue<ClientSession> pushed_;
  bool flush_follows_ = false;  // in this turn, so a reply needs no other
  bool paused_ = false;
  bool resumed_ = false;  // pause(false) came in this turn
  bool shutting_down_ = false;

  Expiry<ClientSession> lingering_;  // told that we close, given time to read their last replies
  Expiry<ClientSession> slow_;       // over the bound on unsent replies
  Timer patience_;
};

}  // namespace kvorum::net
