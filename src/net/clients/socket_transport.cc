#include "net/clients/socket_transport.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "net/out_buffer.h"

namespace kvorum::net {
namespace {

// For a result of recv() that is not positive.
Received without_data(ssize_t count) {
  if (count == 0) {
    return {Received::Kind::kEnd};
  }
  const bool is_alive = errno == EAGAIN || errno == EINTR;
  return {is_alive ? Received::Kind::kNothing : Received::Kind::kBroken, errno == EINTR};
}

}  // namespace

Received SocketTransport::receive(std::span<char> buffer) {
  if (offered_tls_ != nullptr) {
    if (const auto first = detect_tls(); first.kind != Received::Kind::kData) {
      return first;
    }
  }
  if (is_narrow() && !discards_input_) {
    buffer = buffer.first(std::min(buffer.size(), kNarrowBytes));
  }
  return tls_ == nullptr || discards_input_ ? receive_plain(buffer) : receive_tls(buffer);
}

// Returns kData if the connection goes on with TLS.
Received SocketTransport::detect_tls() {
  char first = 0;
  if (const auto count = ::recv(socket_.get(), &first, 1, MSG_PEEK | MSG_DONTWAIT); count != 1) {
    return without_data(count);
  }
  const auto offered = std::exchange(offered_tls_, nullptr);
  if (first == kTlsHandshake) {
    tls_ = offered->for_client(socket_.get());
    return {Received::Kind::kData};
  }
  discards_input_ = tls_required_;
  return {Received::Kind::kPlainText, true};
}

// A read that does not fill the buffer has emptied the socket.
Received SocketTransport::receive_plain(std::span<char> buffer) {
  const auto count = ::recv(socket_.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
  if (count <= 0) {
    return without_data(count);
  }
  if (discards_input_) {
    return {Received::Kind::kNothing, true};
  }
  const ByteView bytes(buffer.data(), static_cast<std::size_t>(count));
  return {Received::Kind::kData, bytes.size() == buffer.size(), bytes};
}

// TLS returns one record at a time, whatever waits behind it.
Received SocketTransport::receive_tls(std::span<char> buffer) {
  const auto count = tls_->receive(buffer.data(), buffer.size());
  if (count < 0 && errno == EPROTO) {
    return {Received::Kind::kTlsFailed, false, tls_->why()};
  }
  if (count <= 0) {
    return without_data(count);
  }
  const ByteView bytes(buffer.data(), static_cast<std::size_t>(count));
  return {Received::Kind::kData, tls_->may_have_more(), bytes};
}

std::optional<std::size_t> SocketTransport::send(ByteView bytes) {
  const auto sent = send_some(socket_.get(), tls_.get(), bytes);
  if (!sent) {
    ::shutdown(socket_.get(), SHUT_RDWR);  // whatever the error was, the input ends too
  }
  return sent;
}

// With TLS, each short piece would cost a record and a system call.
std::optional<std::size_t> SocketTransport::send_pieces(const Pieces& pieces) {
  return tls_ != nullptr ? 0 : send_some(socket_.get(), nullptr, pieces);
}

void SocketTransport::end() {
  discards_input_ = true;
  if (tls_ != nullptr) {
    tls_->end();
  }
  ::shutdown(socket_.get(), SHUT_WR);
}

}  // namespace kvorum::net
