// One node's sockets, timer and disk thread: moves bytes between them and node::Node, and decides
// nothing.
//
// Order of calls: open() binds the ports; Node::open() gets the server as its Connections; run()
// serves until a signal, stop() or a fatal error. Everything but stop() belongs to one thread,
// the logic thread. I/O threads, if there are any, take over the client sockets (io_thread.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/ids.h"
#include "base/time.h"
#include "front/front.h"
#include "net/tls/tls.h"
#include "node/base/disk.h"
#include "node/node.h"
#include "wire/resp.h"

namespace kvorum::net {

struct Address {
  std::string host =
      "127.0.0.1";  // a name or an IP address; nothing but the loopback unless told otherwise
  std::uint16_t port = 0;  // 0: any free one

  friend bool operator==(const Address&, const Address&) = default;
};

struct Peer {
  NodeId node;
  Address address;
};

// A port beside the one for RESP, for clients of another protocol.
struct FrontPort {
  Address address;
  front::Factory make;
  std::string refusal;  // what a client beyond max_clients is sent
  node::Door door = node::Door::kLogin;
  std::string plain_refusal = {};  // what a client is sent that speaks no TLS where it must
  std::string path = {};           // of a Unix socket, in place of the address; it has no TLS
  bool is_resp = false;            // I/O threads may scan its requests
  bool is_probe = false;           // it has no TLS, and takes a few connections beyond max_clients
};

FrontPort resp_port(Address address, const wire::RequestLimits& limits, node::Door door,
                    std::string plain_refusal);

struct ServerOptions {
  ClusterId cluster;
  NodeId self;
  Incarnation incarnation;
  Address clients;                // where RESP clients connect
  Address peer_listener;          // where the other nodes connect
  std::vector<Peer> peers;        // the other nodes at the start; `self` is skipped
  std::vector<FrontPort> fronts;  // at most ClientPort::kMaxPorts - 1
  TlsOptions tls;                 // of all ports; no file: none

  std::size_t io_threads = 0;        // 0: the thread of run() serves the client sockets itself
  std::size_t max_clients = 10'000;  // of all ports; above: an error and a closed connection
  wire::RequestLimits requests;
  std::size_t output_pause_bytes = std::size_t{1}
                                   << 20;  // unsent replies; above: its requests wait
  // Above, a client is cut off when it reads nothing for so long; at once when replies that cannot
  // wait, as those of writes (node/replication/ordered/write.h), add more than output_pause_bytes.
  std::size_t output_limit_bytes = std::size_t{64} << 20;
  Duration output_patience = 10s;
  // Requests buffered for a client that is not reading its replies. At the limit the server stops
  // reading, and ends the connection with an error if the client reads nothing for output_patience.
  std::size_t max_pipeline_bytes = std::size_t{256} << 20;
  // Of all clients together (node/base/client_memory.h), until CONFIG SET replaces it. 0: no limit.
  std::size_t client_memory_bytes = 0;
  std::size_t peer_queue_bytes = std::size_t{64}
                                 << 20;  // unsent bytes to one peer; above: messages are dropped
  // The same for leaderless records, which each queue holds as its own copy. Being lower, it leaves
  // room for the messages of other keyspaces.
  std::size_t peer_record_bytes = std::size_t{48} << 20;
  Duration handshake_timeout = 2s;
  Duration min_redial = 50ms;  // between attempts to reach a peer: doubles, with jitter,
  Duration max_redial = 1s;    // up to this
  Duration shutdown_patience = 2s;
  // The data directory is below kOldestVersion, so each peer is dialled before anything is written.
  bool checks_members = false;
  // Optional. Returns the writer that the node gets in place of a connection's.
  std::function<ReplyWriter&(node::ConnId, ReplyWriter&)> observe_replies;
  bool handle_signals = true;  // SIGTERM and SIGINT stop run(); SIGHUP reloads TLS files
};

class Server final : public node::Connections {
 public:
  // Binds all ports and raises the limit on open files. kConfig, "port 7001 is in use", when one
  // is taken.
  static Result<std::unique_ptr<Server>> open(ServerOptions options);
  // The same in two steps, of which only the second binds ports.
  static Result<std::unique_ptr<Server>> create(ServerOptions options);
  Result<void> listen();
  ~Server() override;
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  std::uint16_t client_port(std::size_t front = 0) const;  // ServerOptions::fronts count from 1
  std::uint16_t peer_port() const;

  // Serves. 0: shut down cleanly; 1: the node reported a fatal error, which was logged. Call it
  // once.
  int run(node::Node& node, node::Disk& disk);

  // Begins the shutdown, as SIGTERM does. From any thread, also before run().
  void stop();

  ReplyWriter& reply(node::ConnId conn) override;
  void omit_reply(node::ConnId conn) override;
  ReplyWriter* push(node::ConnId conn, std::size_t elements) override;
  void broadcast(std::span<const node::ConnId> conns, std::span<const ByteView> elements) override;
  void broadcast_status(std::span<const node::ConnId> conns, ByteView text) override;
  void mute(node::ConnId conn, std::uint64_t replies) override;
  void set_protocol(node::ConnId conn, int version) override;
  void close_after_replies(node::ConnId conn) override;
  void cut(node::ConnId conn) override;
  void on_session_outdated(node::ConnId conn) override;
  std::optional<ByteView> watched_prefix(node::ConnId conn) override;
  std::size_t unread(node::ConnId conn) override;
  void pause(bool on) override;
  bool has_more_input(node::ConnId conn) override;
  bool has_room(node::ConnId conn) override;
  node::AccountPtr open_account(node::ConnId conn) override;
  bool has_memory(node::ConnId conn, std::size_t bytes) override;
  node::ClientSocket socket(node::ConnId conn) override;
  node::ClientFigures figures() const override;
  std::optional<WallMs> certificate_expiry() const override;
  std::uint64_t error_replies() const override;
  void reset_figures() override;

 private:
  class Impl;
  explicit Server(ServerOptions options);

  void push_encoded(std::span<const node::ConnId> conns, Bytes encoded);

  std::unique_ptr<Impl> impl_;
};

}  // namespace kvorum::net
