#include "net/socket.h"

#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/address.h"

namespace kvorum::net {
namespace {

using IntOption = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_KEEPIDLE>;
using IntervalOption = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_KEEPINTVL>;
using CountOption = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_KEEPCNT>;
using UserTimeout = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_USER_TIMEOUT>;
using UnsentLimit = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_NOTSENT_LOWAT>;

constexpr int kClientIdleSeconds = 300;
constexpr int kPeerIdleSeconds = 2;
constexpr int kProbeSeconds = 1;
constexpr int kProbes = 3;
constexpr int kPeerSilenceMs =
    3000;  // sent bytes that stay unacknowledged for so long break a link

// A socket whose other end is gone refuses options; reading or writing tells soon enough.
void set_options(Socket& socket, int idle_seconds) {
  ErrorOf ignored;
  socket.non_blocking(true, ignored);
  socket.set_option(Tcp::no_delay(true), ignored);
  socket.set_option(asio::socket_base::keep_alive(true), ignored);
  socket.set_option(IntOption(idle_seconds), ignored);
  socket.set_option(IntervalOption(kProbeSeconds), ignored);
  socket.set_option(CountOption(kProbes), ignored);
}

}  // namespace

void set_client_options(Socket& socket) { set_options(socket, kClientIdleSeconds); }

void set_peer_options(Socket& socket) {
  set_options(socket, kPeerIdleSeconds);
  ErrorOf ignored;
  socket.set_option(UserTimeout(kPeerSilenceMs), ignored);
  set_unsent_limit(socket, kMaxPeerUnsentBytes);
}

void set_unsent_limit(Socket& socket, std::size_t bytes) {
  ErrorOf ignored;
  socket.set_option(UnsentLimit(static_cast<int>(bytes)), ignored);
}

std::uint32_t count_retransmits(Socket& socket) {
  // Words of the kernel's tcp_info, of which glibc declares only the beginning.
  constexpr std::size_t kTotalRetrans = 25;
  constexpr std::size_t kDsackDups = 54;
  std::array<std::uint32_t, kDsackDups + 1> info{};
  socklen_t size = sizeof info;
  if (getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, info.data(), &size) != 0) {
    return 0;
  }
  return info[kTotalRetrans] - std::min(info[kDsackDups], info[kTotalRetrans]);
}

NativeSocket::NativeSocket(Socket socket) : handle_(-1) {
  ErrorOf failed;
  handle_ = socket.release(failed);
}

void NativeSocket::close() {
  if (handle_ >= 0) {
    ::close(handle_);
    handle_ = -1;
  }
}

namespace {

std::string address_of(int socket, decltype(&::getsockname) get_name) {
  sockaddr_un local{};
  auto size = static_cast<socklen_t>(sizeof local - 1);
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&local), &size) == 0 &&
      local.sun_family == AF_UNIX) {
    return std::string(static_cast<const char*>(local.sun_path)) + ":0";
  }
  Tcp::endpoint end;
  size = static_cast<socklen_t>(end.capacity());
  if (get_name(socket, end.data(), &size) != 0) {
    return {};
  }
  end.resize(size);
  auto host = end.address();
  if (host.is_v6() && host.to_v6().is_v4_mapped()) {  // an IPv4 client of a dual-stack listener
    host = asio::ip::make_address_v4(asio::ip::v4_mapped, host.to_v6());
  }
  return join_host_port(host.to_string(), end.port());
}

}  // namespace

std::string local_address(int socket) { return address_of(socket, ::getsockname); }
std::string remote_address(int socket) { return address_of(socket, ::getpeername); }

std::size_t raise_file_limit(std::size_t wanted) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return wanted;
  }
  if (limit.rlim_cur < wanted) {
    const auto before = limit;
    limit.rlim_cur = std::min<rlim_t>(wanted, limit.rlim_max);
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0) {
      limit = before;
    }
  }
  return limit.rlim_cur;
}

}  // namespace kvorum::net
