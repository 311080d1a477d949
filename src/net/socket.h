// TCP sockets as this folder uses them: non-blocking, one thread, no type-erased executors.
#pragma once

#include <boost/asio/basic_socket_acceptor.hpp>
#include <boost/asio/basic_stream_socket.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/basic_resolver.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <string>
#include <utility>

#include "base/time.h"

namespace kvorum::net {

namespace asio = boost::asio;
using ErrorOf = boost::system::error_code;
using Executor = asio::io_context::executor_type;
using Tcp = asio::ip::tcp;
using Socket = asio::basic_stream_socket<Tcp, Executor>;
using Acceptor = asio::basic_socket_acceptor<Tcp, Executor>;
using Resolver = asio::ip::basic_resolver<Tcp, Executor>;
using Timer = asio::basic_waitable_timer<std::chrono::steady_clock,
                                         asio::wait_traits<std::chrono::steady_clock>, Executor>;

// Non-blocking, without Nagle's delay, with probes that find a vanished client after minutes.
void set_client_options(Socket& socket);
// The same, but a vanished peer is found within seconds.
void set_peer_options(Socket& socket);
// The kernel takes no more while it has so many bytes that it could not send yet. A longer backlog
// stays in PeerQueue, where heartbeats overtake it.
inline constexpr std::size_t kMaxPeerUnsentBytes = std::size_t{256} << 10;
void set_unsent_limit(Socket& socket, std::size_t bytes);
// The packets that TCP has resent on this connection.
std::uint32_t count_retransmits(Socket& socket);

// "127.0.0.1:4711"; empty if the connection is gone. Both ends of a Unix socket are "PATH:0". They
// take a native handle.
std::string local_address(int socket);
std::string remote_address(int socket);

// A socket that Asio has given up, closed at the end.
class NativeSocket {
 public:
  explicit NativeSocket(Socket socket);
  ~NativeSocket() { close(); }
  NativeSocket(NativeSocket&& other) noexcept : handle_(std::exchange(other.handle_, -1)) {}
  NativeSocket(const NativeSocket&) = delete;
  NativeSocket& operator=(const NativeSocket&) = delete;

  int get() const { return handle_; }
  void close();

 private:
  int handle_;
};

// Raises this process' limit on open files towards `wanted`, and returns what it is then.
std::size_t raise_file_limit(std::size_t wanted);

}  // namespace kvorum::net
