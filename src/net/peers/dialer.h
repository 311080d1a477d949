// Opens TCP connections to a host name or an IP address, without blocking the event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/loop.h"

namespace kvorum::net {

// Tries every address of a name in turn. A lookup takes as long as the system's resolver needs, on
// a thread of its own, so a slow name delays no other. Once a name is known, a slow or failing name
// server does not delay reconnecting.
class Dialer {
 public:
  using Done = std::function<void(const ErrorOf& failed, Socket socket)>;

  // Lookups in progress in the process; further ones fail.
  static constexpr std::size_t kMaxLookups = 256;

  // `timeout` applies to each address.
  Dialer(Loop& loop, Duration timeout)
      : loop_(loop), timeout_(timeout), socket_(loop.io()), timer_(loop.io()) {}

  // Calls `done` once, later, unless cancel() or another dial() comes first. Pending handlers hold
  // `done`, so it may own this object.
  void dial(const std::string& host, std::uint16_t port, Done done);
  void cancel();
  // The last connection was of no use: the next dial() begins with another address.
  void rotate_addresses();

 private:
  struct Lookup;
  using Pending = std::shared_ptr<const Done>;

  void await_lookup(const Pending& done, Instant use_known_at);
  ErrorOf collect_lookup();
  void connect(const Pending& done, std::size_t untried);

  Loop& loop_;
  const Duration timeout_;
  Socket socket_;
  Timer timer_;
  std::uint64_t step_ = 0;  // handlers of an earlier one do nothing
  std::string host_;
  std::uint16_t port_ = 0;
  std::vector<asio::ip::address> addresses_;  // of host_; the first is tried next
  std::shared_ptr<Lookup> lookup_;            // of host_; it outlasts cancel()
};

}  // namespace kvorum::net
