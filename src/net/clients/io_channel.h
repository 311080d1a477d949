// The logic thread's end of one I/O thread. It gives each of that thread's sockets a Transport, so
// a ClientSession works the same with and without I/O threads.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "net/clients/io_batch.h"
#include "net/clients/io_thread.h"
#include "net/clients/transport.h"
#include "net/loop.h"
#include "net/poller.h"

namespace kvorum::net {

class IoChannel {
 public:
  // `ready` gets the events of the transports, with the ConnId as the key.
  IoChannel(Loop& loop, Poller::Ready ready);

  void start(std::size_t number);
  void stop() { thread_.stop(); }
  std::size_t connections() const { return connections_; }
  // Moves a socket to the thread. Close the transport before you destroy it, unless the thread has
  // stopped.
  std::unique_ptr<Transport> adopt(AcceptedSocket accepted, node::ConnId conn);

  // The orders of an event-loop iteration are published together at its end.
  void begin_turn() { is_turn_due_ = true; }
  void end_turn();

 private:
  class Remote;

  void order(IoOrders::Kind kind, int socket, std::size_t size = 0);
  void send(int socket, ByteView bytes);
  Remote* find(const IoEvents::Event& event);
  void on_events(const IoEvents& batch);

  Loop& loop_;
  Poller::Ready ready_;
  std::vector<Remote*> remotes_;  // by descriptor
  std::size_t connections_ = 0;
  bool is_turn_due_ = false;
  IoThread thread_;
};

using IoChannels = std::vector<std::unique_ptr<IoChannel>>;

}  // namespace kvorum::net
