#include "net/listener.h"

#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <cerrno>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "base/address.h"

namespace kvorum::net {
namespace {

constexpr int kBacklog = 1024;
constexpr Duration kRetryAfter = 100ms;  // when the process is out of file descriptors

}  // namespace

Result<void> Listener::bind(const Address& address, bool listens) {
  const auto cannot = [&address](const ErrorOf& failed) {
    if (failed == asio::error::address_in_use) {
      return fail(ErrorCode::kConfig, "port {} is in use", address.port);
    }
    return fail(ErrorCode::kConfig, "cannot listen on {}: {}{}",
                join_host_port(address.host, address.port), failed.message(),
                failed == boost::system::errc::address_not_available
                    ? "; this machine does not have that address. Behind NAT, use --bind 0.0.0.0"
                    : "");
  };
  ErrorOf failed;
  std::vector<Tcp::endpoint> endpoints;
  const bool wildcard = is_wildcard_host(address.host);
  if (wildcard) {  // the first serves both families, and the second is for a machine without IPv6
    endpoints = {{Tcp::v6(), address.port}, {Tcp::v4(), address.port}};
  } else {
    Resolver resolver(acceptor_.get_executor());
    for (const auto& entry : resolver.resolve(address.host, std::to_string(address.port),
                                              Tcp::resolver::passive, failed)) {
      endpoints.push_back(entry.endpoint());
    }
  }
  if (failed) {
    return cannot(failed);
  }
  for (const auto& endpoint : endpoints) {  // the first address of the name that this machine has
    ErrorOf ignored;
    acceptor_.close(ignored);
    acceptor_.open(endpoint.protocol(), failed);
    if (!failed && wildcard && endpoint.address().is_v6()) {
      acceptor_.set_option(asio::ip::v6_only(false), failed);
    }
    if (!failed) {
      acceptor_.set_option(asio::socket_base::reuse_address(true), failed);
    }
    if (!failed) {
      acceptor_.bind(endpoint, failed);
    }
    if (!failed && listens) {
      acceptor_.listen(kBacklog, failed);
    } else if (!failed) {  // sockets with this option share a port until one of them listens
      acceptor_.set_option(asio::socket_base::reuse_address(false), failed);
    }
    // For 0.0.0.0, IPv4 alone will do if another program has the IPv6 port.
    if (!failed || (failed == asio::error::address_in_use && address.host != "0.0.0.0")) {
      break;
    }
  }
  if (failed) {
    return cannot(failed);
  }
  port_ = acceptor_.local_endpoint().port();
  return {};
}

Result<void> Listener::open_unix(const std::string& path) {
  using Local = asio::local::stream_protocol;
  if (path.size() >= sizeof(sockaddr_un::sun_path)) {
    return fail(ErrorCode::kConfig, "the socket path {} is too long", path);
  }
  const Local::endpoint endpoint(path);
  ErrorOf failed;
  asio::basic_stream_socket<Local, Executor>(acceptor_.get_executor()).connect(endpoint, failed);
  if (std::error_code ignored;
      failed == asio::error::connection_refused && std::filesystem::is_socket(path, ignored)) {
    std::filesystem::remove(path, ignored);
  }
  asio::basic_socket_acceptor<Local, Executor> local(acceptor_.get_executor());
  if (!local.open(Local(), failed) && !local.bind(endpoint, failed)) {
    path_ = path;
    failed.assign(::chmod(path.c_str(), S_IRWXU | S_IRWXG) == 0 ? 0 : errno,
                  boost::system::system_category());
  }
  // Sessions use only the descriptor, so the protocol of its wrapper does not matter.
  if (failed || local.listen(kBacklog, failed) ||
      acceptor_.assign(Tcp::v4(), local.release(), failed)) {
    return fail(ErrorCode::kConfig, "cannot listen on {}: {}", path, failed.message());
  }
  return {};
}

void Listener::remove_socket_file() {
  if (!path_.empty()) {
    ::unlink(path_.c_str());
    path_.clear();
  }
}

void Listener::start(std::function<void(Socket)> accept) {
  accept_ = std::move(accept);
  accept_next();
}

void Listener::close() {
  ErrorOf ignored;
  acceptor_.close(ignored);
  retry_.cancel();
  remove_socket_file();
}

void Listener::accept_next() {
  acceptor_.async_accept([this](const ErrorOf& failed, Socket socket) {
    if (!acceptor_.is_open()) {
      return;
    }
    if (!failed) {
      accept_(std::move(socket));
      return accept_next();
    }
    // At once again would spin, as the connection that could not be taken still waits.
    if (log_limit_.allow(Loop::now().mono)) {
      spdlog::warn("cannot accept a connection on port {}: {}{}", port_, failed.message(),
                   log_limit_.more());
    }
    retry_.expires_after(kRetryAfter);
    retry_.async_wait([this](const ErrorOf& cancelled) {
      if (!cancelled && acceptor_.is_open()) {
        accept_next();
      }
    });
  });
}

}  // namespace kvorum::net
