// Bytes on their way out of a socket.
#pragma once

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "net/clients/transport.h"
#include "net/tls/tls.h"

namespace kvorum::net {

inline std::optional<std::size_t> sent_count(ssize_t result) {
  if (result < 0 && errno != EAGAIN && errno != EINTR) {
    return std::nullopt;
  }
  return result > 0 ? static_cast<std::size_t>(result) : 0;
}

// Returns how many bytes the socket takes at once, or nothing if the connection is lost. `tls`: on
// that socket; null: none.
inline std::optional<std::size_t> send_some(int socket, TlsStream* tls, ByteView bytes) {
  const auto count = tls != nullptr
                         ? tls->send(bytes.data(), bytes.size())
                         : ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  return sent_count(count);
}

inline std::optional<std::size_t> send_some(int socket, TlsStream* tls, const Pieces& pieces) {
  if (tls != nullptr) {
    return send_each(pieces, [&](ByteView piece) { return send_some(socket, tls, piece); });
  }
  std::array<iovec, std::tuple_size_v<Pieces>> vectors{};
  std::ranges::transform(pieces, vectors.begin(), [](ByteView piece) {
    return iovec{const_cast<char*>(piece.data()), piece.size()};
  });
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = vectors.size();
  return sent_count(::sendmsg(socket, &message, MSG_NOSIGNAL | MSG_DONTWAIT));
}

class OutBuffer {
 public:
  enum class Sent : std::uint8_t { kAll, kSome, kBroken };

  // `kept`: capacity that is kept while nothing waits.
  explicit OutBuffer(std::size_t kept) : kept_(kept) {}

  Bytes& bytes() { return bytes_; }  // append only
  std::size_t unsent() const { return bytes_.size() - sent_; }
  std::size_t capacity() const { return bytes_.capacity(); }
  ByteView rest() const { return ByteView(bytes_).substr(sent_); }
  // The caller has sent so many bytes, beginning with rest(). Returns how many lay behind it.
  std::size_t consume(std::size_t count) {
    const auto own = std::min(count, unsent());
    advance(own);
    return count - own;
  }
  // Removes and returns what is unsent.
  Bytes take() {
    bytes_.erase(0, std::exchange(sent_, 0));
    return std::exchange(bytes_, {});
  }

  // Sends what the socket takes at once, up to `limit`. `tls`: on that socket; null: none.
  Sent send(int socket, TlsStream* tls, std::size_t limit = SIZE_MAX) {
    return advance(unsent() == 0 ? 0 : send_some(socket, tls, rest().substr(0, limit)));
  }
  Sent send(Transport& transport) { return advance(unsent() == 0 ? 0 : transport.send(rest())); }

  void clear() {
    sent_ = 0;
    if (bytes_.capacity() > kept_) {
      Bytes().swap(bytes_);
    } else {
      bytes_.clear();
    }
  }

 private:
  Sent advance(std::optional<std::size_t> count) {
    if (!count) {
      return Sent::kBroken;
    }
    sent_ += *count;
    if (unsent() > 0) {
      drop_sent();
      return Sent::kSome;
    }
    clear();
    return Sent::kAll;
  }

  // Moving what is left costs less than what was sent before, so the sum stays linear.
  void drop_sent() {
    if (sent_ > bytes_.size() / 2) {
      bytes_.erase(0, sent_);
      sent_ = 0;
    }
  }

  std::size_t kept_;
  std::size_t sent_ = 0;
  Bytes bytes_;
};

}  // namespace kvorum::net
