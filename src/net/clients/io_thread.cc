#include "net/clients/io_thread.h"

#include <pthread.h>

#include <utility>

namespace kvorum::net {

IoThread::Connection::Connection(IoOrders::Opened opened)
    : id(opened.conn),
      socket(opened.accepted.socket.get()),
      is_resp(opened.accepted.is_resp),
      transport(std::move(opened.accepted)),
      in_handshake(transport.in_handshake()) {}

IoThread::IoThread(Loop& logic, std::function<void(IoEvents&)> on_events)
    : poller_(loop_, [this](std::uint64_t socket,
                            Poller::Events events) { on_ready(static_cast<int>(socket), events); }),
      orders_(logic, loop_, [this](IoOrders& batch) { execute(batch); }),
      events_(loop_, logic, std::move(on_events)),
      read_buffer_(kInputWindowBytes) {
  loop_.on_turn([this] { end_iteration(); });
}

void IoThread::start(const std::string& name) {
  thread_ = std::thread([this] { loop_.io().run(); });
  pthread_setname_np(thread_.native_handle(), name.c_str());
}

void IoThread::stop() {
  if (thread_.joinable()) {
    asio::post(loop_.io(), [this] { loop_.io().stop(); });  // after the published orders
    thread_.join();
  }
}

IoThread::Connection* IoThread::find(int socket) {
  return connections_[static_cast<std::size_t>(socket)].get();
}

void IoThread::execute(IoOrders& batch) {
  auto opened = batch.opened.begin();
  ByteView bytes = batch.bytes;
  for (const auto& order : batch.orders) {
    if (order.kind == IoOrders::Kind::kOpen) {
      open(std::move(*opened++));
      continue;
    }
    const auto size = order.kind == IoOrders::Kind::kSend ? order.size : 0;
    execute(order, bytes.substr(0, size));
    bytes.remove_prefix(size);
  }
}

void IoThread::execute(const IoOrders::Order& order, ByteView bytes) {
  auto& connection = *find(order.socket);
  switch (order.kind) {
    case IoOrders::Kind::kSend:
      return send(connection, bytes);
    case IoOrders::Kind::kConsumed:
      connection.unconsumed -= order.size;
      return read(connection);
    case IoOrders::Kind::kWithheld:
      connection.unconsumed += order.size;
      return;
    case IoOrders::Kind::kAcknowledgeAll:
      connection.acknowledges_all = true;
      return acknowledge(connection);
    case IoOrders::Kind::kEnd:
      return connection.transport.end();
    case IoOrders::Kind::kClose:
      return connections_[static_cast<std::size_t>(order.socket)].reset();
    case IoOrders::Kind::kOpen:
      break;
  }
}

void IoThread::open(IoOrders::Opened opened) {
  const auto slot = static_cast<std::size_t>(opened.accepted.socket.get());
  if (slot >= connections_.size()) {
    connections_.resize(slot + 1);
  }
  connections_[slot] = std::make_unique<Connection>(std::move(opened));
  if (!poller_.add(connections_[slot]->socket, slot)) {
    report(*connections_[slot], Received{Received::Kind::kBroken});
  }
}

void IoThread::on_ready(int socket, Poller::Events events) {
  auto* const connection = find(socket);
  if (connection == nullptr) {
    return;
  }
  if (events.writable && connection->out.unsent() > 0) {
    flush(*connection);
  }
  const bool hangs_up = events.hung_up && !connection->hung_up;
  connection->hung_up = connection->hung_up || events.hung_up;
  connection->readable = connection->readable || events.readable;
  read(*connection);
  if (hangs_up) {
    report(*connection, IoEvents::Kind::kHungUp);  // even if the input window is full
  }
}

void IoThread::read(Connection& connection) {
  using Kind = Received::Kind;
  for (int reads = 0;
       connection.readable && !connection.input_ended && connection.unconsumed < kInputWindowBytes;
       ++reads) {
    if (reads == kMaxReadsAtOnce) {
      unfinished_.push_back(connection.socket);
      return loop_.schedule_turn();
    }
    const auto room = kInputWindowBytes - connection.unconsumed;
    const auto received = connection.transport.receive(std::span(read_buffer_).first(room));
    // No further event announces the end that follows the data.
    connection.readable = received.more || (connection.hung_up && received.kind == Kind::kData);
    if (connection.in_handshake && !connection.transport.in_handshake()) {
      connection.in_handshake = false;
      report(connection, IoEvents::Kind::kHandshakeDone);
    }
    if (received.kind == Kind::kNothing) {
      continue;
    }
    connection.unconsumed += received.bytes.size();
    connection.input_ended = received.kind != Kind::kData && received.kind != Kind::kPlainText;
    report(connection, received);
  }
}

void IoThread::send(Connection& connection, ByteView bytes) {
  if (connection.broken) {
    return;
  }
  if (connection.out.unsent() == 0) {
    const auto sent = connection.transport.send(bytes);
    if (!sent) {
      return on_send_failed(connection);
    }
    connection.unacknowledged += *sent;
    bytes.remove_prefix(*sent);
  }
  connection.out.bytes().append(bytes);
  acknowledge(connection);
}

void IoThread::flush(Connection& connection) {
  const auto before = connection.out.unsent();
  if (connection.out.send(connection.transport) == OutBuffer::Sent::kBroken) {
    return on_send_failed(connection);
  }
  connection.unacknowledged += before - connection.out.unsent();
  acknowledge(connection);
}

void IoThread::acknowledge(Connection& connection) {
  const std::size_t step = connection.acknowledges_all ? 1 : kAcknowledgeBytes;
  if (connection.unacknowledged >= step || connection.out.unsent() != connection.reported_unsent) {
    auto& event = report(connection, IoEvents::Kind::kSent);
    event.size = std::exchange(connection.unacknowledged, 0);
    event.unsent = connection.reported_unsent = connection.out.unsent();
    event.buffer_bytes = event.unsent > 0 ? connection.out.capacity() : 0;
  }
}

void IoThread::on_send_failed(Connection& connection) {
  connection.broken = connection.hung_up = connection.readable = true;
  connection.out.clear();
  report(connection, IoEvents::Kind::kSendFailed);
  read(connection);
}

IoEvents::Event& IoThread::report(const Connection& connection, IoEvents::Kind kind) {
  loop_.schedule_turn();
  return events_.open_batch().events.emplace_back(
      IoEvents::Event{kind, connection.socket, connection.id});
}

void IoThread::report(const Connection& connection, const Received& received) {
  auto& event = report(connection, IoEvents::Kind::kReceived);
  event.received = received.kind;
  event.size = received.bytes.size();
  event.is_resp = connection.is_resp && received.kind == Received::Kind::kData;
  if (events_.open_batch().bytes.append(received.bytes).size() >= kFullBatchBytes) {
    publish();
  }
}

void IoThread::end_iteration() {
  for (const int socket : std::exchange(unfinished_, {})) {
    on_ready(socket, {});
  }
  publish();
}

// The requests are scanned last, when the batch's bytes no longer move.
void IoThread::publish() {
  if (!events_.has_open_batch()) {
    return;
  }
  auto& batch = events_.open_batch();
  ByteView bytes = batch.bytes;
  for (auto& event : batch.events) {
    if (event.is_resp) {
      event.scanned = batch.scanner.scan(bytes.substr(0, event.size));
    }
    bytes.remove_prefix(event.kind == IoEvents::Kind::kReceived ? event.size : 0);
  }
  events_.publish();
}

}  // namespace kvorum::net
