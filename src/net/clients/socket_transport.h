// A client's socket, and TLS on it if the client begins with a handshake. It belongs to the thread
// that polls the socket.
#pragma once

#include <memory>
#include <utility>

#include "net/clients/transport.h"
#include "net/socket.h"
#include "net/tls/tls.h"

namespace kvorum::net {

struct AcceptedSocket {
  NativeSocket socket;
  std::shared_ptr<const Tls> tls;  // null: the port has none
  bool tls_required = false;
  bool is_resp = false;
};

class SocketTransport final : public Transport {
 public:
  explicit SocketTransport(AcceptedSocket accepted)
      : socket_(std::move(accepted.socket)),
        offered_tls_(std::move(accepted.tls)),
        tls_required_(accepted.tls_required) {}

  Received receive(std::span<char> buffer) override;
  std::optional<std::size_t> send(ByteView bytes) override;
  std::optional<std::size_t> send_pieces(const Pieces& pieces) override;
  void end() override;
  void close() override { socket_.close(); }
  bool in_handshake() const override {
    return offered_tls_ != nullptr || (tls_ != nullptr && !tls_->is_greeted());
  }

 private:
  Received detect_tls();
  Received receive_plain(std::span<char> buffer);
  Received receive_tls(std::span<char> buffer);

  NativeSocket socket_;
  std::shared_ptr<const Tls> offered_tls_;  // until the first byte has arrived
  std::unique_ptr<TlsStream> tls_;
  bool tls_required_;
  bool discards_input_ = false;
};

}  // namespace kvorum::net
