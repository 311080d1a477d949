// The state of a Server, for server.cc and server_connections.cc.
#pragma once

#include <boost/asio/signal_set.hpp>
#include <memory>
#include <vector>

#include "net/clients/client_port.h"
#include "net/clients/memory_guard.h"
#include "net/descriptor_limit.h"
#include "net/disk_thread.h"
#include "net/loop.h"
#include "net/peers/fault_caller.h"
#include "net/peers/peer_link.h"
#include "net/peers/peer_port.h"
#include "net/server.h"
#include "net/tls/tls_loader.h"

namespace kvorum::net {

class Server::Impl {
 public:
  Impl(ServerOptions options, node::ClientMemory& memory);

  Result<void> open();
  Result<void> listen();
  int run(node::Node& node, node::Disk& disk);
  void stop() {
    asio::post(loop_.io(), [this] { begin_shutdown(); });
  }

  ClientPort& clients(node::ConnId conn) { return *clients_[ClientPort::number_of(conn)]; }
  const ClientPort& clients(std::size_t number) const { return *clients_[number]; }
  void pause(bool on);
  node::ClientFigures& figures() { return figures_; }
  IterationMeter& meter() { return loop_.meter(); }
  const ServerOptions& options() const { return options_; }
  const PeerPort& peers() const { return peers_; }
  const TlsLoader& tls() const { return tls_; }
  PeerLink* link(NodeId node);

 private:
  void use_tls();
  void use_peer_credentials();
  bool awaits_members();
  void accept_clients_when_due();
  void turn();
  void flush_clients();
  std::vector<ClientSession*> list_sessions() const;
  void apply_faults();
  void apply_peers(const std::vector<node::PeerRoute>& routes);
  void send_messages();
  void arm_timer(Instant wake_at);
  void on_timer();
  void watch_signals();
  void begin_shutdown();
  void stop_reading_when_due();
  PeerHello hello() const;

  ServerOptions options_;
  DescriptorLimit descriptors_;
  Loop loop_;
  node::ClientFigures figures_;
  MemoryGuard guard_;
  IoChannels channels_;
  std::vector<std::unique_ptr<ClientPort>> clients_;  // RESP's, then those of options_.fronts
  PeerPort peers_;
  SharedPayloads payloads_;
  std::vector<std::unique_ptr<PeerLink>> links_;
  std::vector<std::unique_ptr<PeerLink>> retired_;  // handlers may still refer to them
  FaultCaller fault_caller_;
  TlsLoader tls_;
  std::shared_ptr<const PeerCredentials> credentials_;  // from run() on
  asio::signal_set signals_;
  Timer timer_;
  Timer patience_;

  node::Node* node_ = nullptr;
  DiskThread* disk_ = nullptr;
  DiskThread* fetcher_ = nullptr;  // of rows that are on disk alone: never behind a sync
  DiskThread* ingester_ = nullptr;
  node::Output out_;
  Instant wake_at_ = Instant::max();  // what the node wants
  Instant armed_ = Instant::max();    // what the timer is set to; never later
  bool read_first_ = false;           // the timer was late, and rings once more
  bool accepts_clients_ = false;
  bool shutting_down_ = false;
  int exit_code_ = 0;
};

}  // namespace kvorum::net
