// A thread that owns client sockets: it receives, sends, runs TLS and scans RESP requests. It knows
// nothing of the node, and sleeps while there is nothing to do.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "net/clients/io_batch.h"
#include "net/loop.h"
#include "net/mailbox.h"
#include "net/out_buffer.h"
#include "net/poller.h"

namespace kvorum::net {

class IoThread {
 public:
  // The public functions belong to the thread of `logic`, and `on_events` runs there.
  IoThread(Loop& logic, std::function<void(IoEvents&)> on_events);
  ~IoThread() { stop(); }
  IoThread(const IoThread&) = delete;
  IoThread& operator=(const IoThread&) = delete;

  void start(const std::string& name);
  void stop();
  Mailbox<IoOrders>& orders() { return orders_; }

 private:
  static constexpr int kMaxReadsAtOnce = 16;  // so that no client starves the others

  struct Connection {
    explicit Connection(IoOrders::Opened opened);

    node::ConnId id;
    int socket;
    bool is_resp;
    SocketTransport transport;
    OutBuffer out{0};  // what the socket did not take
    // Input that the logic thread has not acknowledged.
    std::size_t unconsumed = kWithheldInputBytes;
    std::size_t unacknowledged = 0;   // output that was sent
    std::size_t reported_unsent = 0;  // of `out`
    bool in_handshake;
    bool acknowledges_all = false;
    bool readable = false;
    bool hung_up = false;
    bool input_ended = false;
    bool broken = false;
  };

  Connection* find(int socket);
  void execute(IoOrders& batch);
  void execute(const IoOrders::Order& order, ByteView bytes);
  void open(IoOrders::Opened opened);
  void on_ready(int socket, Poller::Events events);
  void read(Connection& connection);
  void send(Connection& connection, ByteView bytes);
  void flush(Connection& connection);
  void acknowledge(Connection& connection);
  void on_send_failed(Connection& connection);
  IoEvents::Event& report(const Connection& connection, IoEvents::Kind kind);
  void report(const Connection& connection, const Received& received);
  void end_iteration();
  void publish();

  Loop loop_;
  Poller poller_;
  Mailbox<IoOrders> orders_;
  Mailbox<IoEvents> events_;
  std::vector<std::unique_ptr<Connection>> connections_;  // by descriptor
  std::vector<int> unfinished_;                           // sockets that reached kMaxReadsAtOnce
  std::vector<char> read_buffer_;
  std::thread thread_;
};

}  // namespace kvorum::net
