// A connection between nodes: a socket, and TLS on it where the cluster has certificates.
#pragma once

#include <cerrno>
#include <memory>
#include <utility>

#include "net/out_buffer.h"
#include "net/socket.h"
#include "net/tls/tls.h"

namespace kvorum::net {

class Channel {
 public:
  explicit Channel(Socket socket) : socket_(std::move(socket)) {}

  Socket& socket() { return socket_; }
  TlsStream* tls() const { return tls_.get(); }
  bool is_open() const { return socket_.is_open(); }
  void reset(Socket socket) {
    tls_ = nullptr;
    socket_ = std::move(socket);
  }
  void close() {
    ErrorOf ignored;
    socket_.close(ignored);
    tls_ = nullptr;
  }

  // Both sides prove that they belong to the cluster. Null: they need not, and it is done at once.
  template <class Handler>
  void greet(std::unique_ptr<TlsStream> tls, Handler handler) {
    tls_ = std::move(tls);
    go_on(tls_, std::move(handler));
  }

  template <class Handler>
  void async_read_some(asio::mutable_buffer buffer, Handler handler) {
    if (tls_ == nullptr) {
      return socket_.async_read_some(buffer, std::move(handler));
    }
    read(tls_, buffer, std::move(handler));
  }

  // What fits at once. Returns whether that was all.
  bool write_some(ByteView bytes) {
    return send_some(socket_.native_handle(), tls_.get(), bytes) == bytes.size();
  }

  // Why TLS ended the connection; the error's own text if it did not.
  std::string why(const ErrorOf& failed) const {
    return tls_ == nullptr || tls_->why().empty() ? failed.message() : "TLS: " + tls_->why();
  }

 private:
  static ErrorOf error_of(int number) { return {number, boost::system::system_category()}; }

  template <class Handler>
  void go_on(std::shared_ptr<TlsStream> tls, Handler handler) {
    using Greeting = TlsStream::Greeting;
    const auto greeting = tls == nullptr ? Greeting::kDone : tls->greet();
    if (greeting == Greeting::kDone || greeting == Greeting::kFailed) {
      return handler(greeting == Greeting::kDone ? ErrorOf() : error_of(EPROTO));
    }
    socket_.async_wait(
        greeting == Greeting::kReads ? Socket::wait_read : Socket::wait_write,
        [this, tls = std::move(tls), handler = std::move(handler)](const ErrorOf& failed) mutable {
          failed || tls != tls_ ? handler(failed ? failed : error_of(ECANCELED))
                                : go_on(tls, std::move(handler));
        });
  }

  template <class Handler>
  void read(std::shared_ptr<TlsStream> tls, asio::mutable_buffer buffer, Handler handler) {
    const auto count = tls->receive(static_cast<char*>(buffer.data()), buffer.size());
    if (count < 0 && errno == EAGAIN) {
      return socket_.async_wait(
          Socket::wait_read, [this, tls = std::move(tls), buffer,
                              handler = std::move(handler)](const ErrorOf& failed) mutable {
            failed || tls != tls_ ? handler(failed ? failed : error_of(ECANCELED), 0)
                                  : read(tls, buffer, std::move(handler));
          });
    }
    const auto failed = count > 0    ? ErrorOf()
                        : count == 0 ? ErrorOf(asio::error::eof)
                                     : error_of(errno);
    // Not from within the call, as with a plain socket.
    asio::post(socket_.get_executor(), [failed, count, handler = std::move(handler)]() mutable {
      handler(failed, static_cast<std::size_t>(count > 0 ? count : 0));
    });
  }

  Socket socket_;
  std::shared_ptr<TlsStream> tls_;
};

}  // namespace kvorum::net
