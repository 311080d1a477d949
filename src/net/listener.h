// A port that accepts connections.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/error.h"
#include "net/log_limit.h"
#include "net/loop.h"
#include "net/server.h"

namespace kvorum::net {

class Listener {
 public:
  explicit Listener(Loop& loop) : acceptor_(loop.io()), retry_(loop.io()) {}
  ~Listener() { remove_socket_file(); }

  // Binds and listens; connections wait in the system's queue until start().
  Result<void> open(const Address& address) { return bind(address, true); }
  // Only binds: connections are refused, and no other socket gets the port until close().
  Result<void> reserve(const Address& address) { return bind(address, false); }
  // Owner and group may connect. It replaces the socket of a process that has ended.
  Result<void> open_unix(const std::string& path);
  void start(std::function<void(Socket)> accept);
  void close();
  std::uint16_t port() const { return port_; }

 private:
  Result<void> bind(const Address& address, bool listens);
  void accept_next();
  void remove_socket_file();

  Acceptor acceptor_;
  Timer retry_;
  LogLimit log_limit_;
  std::uint16_t port_ = 0;
  std::string path_;
  std::function<void(Socket)> accept_;
};

}  // namespace kvorum::net
