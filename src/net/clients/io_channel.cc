#include "net/clients/io_channel.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kvorum::net {

class IoChannel::Remote final : public Transport {
 public:
  Remote(IoChannel& channel, const AcceptedSocket& accepted, node::ConnId conn)
      : channel_(channel),
        socket_(accepted.socket.get()),
        conn_(conn),
        in_handshake_(accepted.tls != nullptr) {}

  node::ConnId conn() const { return conn_; }
  // Borrows the received bytes until keep(). Returns what the session is to be told.
  Poller::Events on_event(const IoEvents::Event& event, const Received& received);
  // Returns whether there was anything to keep.
  bool keep() {
    const auto bytes = std::exchange(borrowed_, {}).bytes;
    kept_.append(bytes);
    return !bytes.empty();
  }

  Received receive(std::span<char> buffer) override;
  std::optional<std::size_t> send(ByteView bytes) override;
  bool is_flushed() override;
  std::size_t unsent() const override { return is_broken() ? 0 : unsent_; }
  void end() override { channel_.order(IoOrders::Kind::kEnd, socket_); }
  void close() override;
  bool in_handshake() const override { return in_handshake_; }
  Memory memory() const override;
  bool reads_ahead() const override { return true; }
  void shrink_window() override;

 private:
  using Kind = Received::Kind;

  bool is_broken() const {
    return send_failed_ || status_ == Kind::kBroken || status_ == Kind::kTlsFailed;
  }
  Poller::Events on_received(const Received& received);
  Received take_status();
  void request_acknowledgements();

  IoChannel& channel_;
  int socket_;
  node::ConnId conn_;
  Received borrowed_;
  Bytes kept_;                    // input that the session did not take when it arrived
  Kind status_ = Kind::kNothing;  // follows the input
  Bytes tls_failure_;
  std::size_t consumed_ = kWithheldInputBytes;  // input that is not acknowledged yet
  std::size_t in_flight_ = 0;                   // output that is not acknowledged yet
  std::size_t unsent_ = 0;
  std::size_t buffer_bytes_ = 0;  // that the thread has allocated for those
  bool in_handshake_;
  bool acknowledges_all_ = false;
  bool send_failed_ = false;
};

Poller::Events IoChannel::Remote::on_event(const IoEvents::Event& event, const Received& received) {
  switch (event.kind) {
    case IoEvents::Kind::kReceived:
      return on_received(received);
    case IoEvents::Kind::kSent:
      in_flight_ -= event.size;
      unsent_ = event.unsent;
      buffer_bytes_ = event.buffer_bytes;
      return {.writable = true};
    case IoEvents::Kind::kSendFailed:
      send_failed_ = true;
      return {.readable = true, .writable = true, .hung_up = true};
    case IoEvents::Kind::kHungUp:
      return {.readable = true, .hung_up = true};
    case IoEvents::Kind::kHandshakeDone:
      in_handshake_ = false;
      break;
  }
  return {};
}

Poller::Events IoChannel::Remote::on_received(const Received& received) {
  if (received.kind != Kind::kData) {
    status_ = received.kind;
    tls_failure_ = received.bytes;
    return {.readable = true, .writable = is_broken(), .hung_up = is_broken()};
  }
  borrowed_ = received;
  if (!kept_.empty()) {
    keep();
  }
  return {.readable = true};
}

Received IoChannel::Remote::receive(std::span<char> buffer) {
  auto received = std::exchange(borrowed_, {});
  if (!kept_.empty()) {
    CHECK(kept_.size() <= buffer.size());  // the input window is no larger
    received = {Kind::kData, false, {buffer.data(), kept_.copy(buffer.data(), buffer.size())}};
    Bytes().swap(kept_);
  }
  if (received.kind != Kind::kData) {
    return take_status();
  }
  received.more = status_ != Kind::kNothing;
  consumed_ += received.bytes.size();
  const auto withheld = is_narrow() ? kWithheldInputBytes : 0;
  if (consumed_ >= withheld + (is_narrow() ? kNarrowBytes / 2 : kAcknowledgeBytes)) {
    channel_.order(IoOrders::Kind::kConsumed, socket_, consumed_ - withheld);
    consumed_ = withheld;
  }
  return received;
}

void IoChannel::Remote::shrink_window() {
  if (consumed_ < kWithheldInputBytes) {
    channel_.order(IoOrders::Kind::kWithheld, socket_, kWithheldInputBytes - consumed_);
    consumed_ = kWithheldInputBytes;
  }
}

// As on a socket, the end of the input and a failure are returned again and again.
Received IoChannel::Remote::take_status() {
  return {status_ == Kind::kPlainText ? std::exchange(status_, Kind::kNothing) : status_, false,
          tls_failure_};
}

std::optional<std::size_t> IoChannel::Remote::send(ByteView bytes) {
  if (is_broken()) {
    return std::nullopt;
  }
  const auto window = is_narrow() ? kNarrowBytes : kOutputWindowBytes;
  const auto room = window - std::min(window, in_flight_);
  if (is_narrow() && bytes.size() > room) {
    request_acknowledgements();
  }
  bytes = bytes.substr(0, room);
  if (!bytes.empty()) {
    in_flight_ += bytes.size();
    channel_.send(socket_, bytes);
  }
  return bytes.size();
}

bool IoChannel::Remote::is_flushed() {
  if (in_flight_ == 0 || is_broken()) {
    return true;
  }
  request_acknowledgements();
  return false;
}

void IoChannel::Remote::request_acknowledgements() {
  if (!std::exchange(acknowledges_all_, true)) {
    channel_.order(IoOrders::Kind::kAcknowledgeAll, socket_);
  }
}

// Less than one acknowledgement's worth of output may have been sent long ago.
Transport::Memory IoChannel::Remote::memory() const {
  const bool is_exact = acknowledges_all_ || in_flight_ >= kAcknowledgeBytes;
  return {kept_.capacity(), send_failed_ ? 0 : std::max(buffer_bytes_, is_exact ? in_flight_ : 0)};
}

void IoChannel::Remote::close() {
  channel_.order(IoOrders::Kind::kClose, socket_);
  channel_.remotes_[static_cast<std::size_t>(socket_)] = nullptr;
  --channel_.connections_;
}

IoChannel::IoChannel(Loop& loop, Poller::Ready ready)
    : loop_(loop),
      ready_(std::move(ready)),
      thread_(loop, [this](const IoEvents& batch) { on_events(batch); }) {}

void IoChannel::start(std::size_t number) { thread_.start(fmt::format("kvorum-io-{}", number)); }

std::unique_ptr<Transport> IoChannel::adopt(AcceptedSocket accepted, node::ConnId conn) {
  auto remote = std::make_unique<Remote>(*this, accepted, conn);
  const int socket = accepted.socket.get();
  const auto slot = static_cast<std::size_t>(socket);
  remotes_.resize(std::max(remotes_.size(), slot + 1));
  remotes_[slot] = remote.get();
  ++connections_;
  thread_.orders().open_batch().opened.push_back({conn, std::move(accepted)});
  order(IoOrders::Kind::kOpen, socket);
  return remote;
}

void IoChannel::end_turn() {
  is_turn_due_ = false;
  thread_.orders().publish();
}

void IoChannel::order(IoOrders::Kind kind, int socket, std::size_t size) {
  thread_.orders().open_batch().orders.push_back({kind, socket, size});
  if (!std::exchange(is_turn_due_, true)) {
    loop_.schedule_turn();
  }
}

void IoChannel::send(int socket, ByteView bytes) {
  order(IoOrders::Kind::kSend, socket, bytes.size());
  if (thread_.orders().open_batch().bytes.append(bytes).size() >= kFullBatchBytes) {
    thread_.orders().publish();
  }
}

IoChannel::Remote* IoChannel::find(const IoEvents::Event& event) {
  auto* const remote = remotes_[static_cast<std::size_t>(event.socket)];
  return remote != nullptr && remote->conn() == event.conn ? remote : nullptr;
}

void IoChannel::on_events(const IoEvents& batch) {
  ByteView bytes = batch.bytes;
  for (const auto& event : batch.events) {
    const auto size = event.kind == IoEvents::Kind::kReceived ? event.size : 0;
    const Received received{event.received, false, bytes.substr(0, size),
                            batch.scanner.requests(event.scanned)};
    bytes.remove_prefix(size);
    if (auto* const remote = find(event)) {
      ready_(event.conn.value(), remote->on_event(event, received));
    }
    // The session may have closed it.
    if (auto* const remote = find(event); remote != nullptr && remote->keep()) {
      ready_(event.conn.value(), {});  // so that it is charged
    }
  }
}

}  // namespace kvorum::net
