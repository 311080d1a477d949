// Answers on the ports of a node that has no data yet, from a thread of its own: peers learn that
// it is empty, probes that it is alive and not ready, and clients why it does not serve. A
// node that loads its data uses it without the client port.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/error.h"
#include "net/server.h"
#include "net/tls/tls.h"

namespace kvorum::app {

// The subcommand of KV.MEMBERS that returns the node's description. Only waiting nodes have it.
inline constexpr const char* kDescribeEmptyNode = "DESCRIBE";

class WaitingServer {
 public:
  struct Options {
    std::optional<net::Address> clients;  // only of an empty node
    std::vector<net::Address> http;
    net::TlsOptions tls;
    std::string password;  // hashed; empty: none
    std::vector<std::string> description;
  };
  static constexpr std::size_t kMaxConnections = 256;

  static Result<std::unique_ptr<WaitingServer>> open(Options options, std::string reason);
  // Closes the ports and all connections.
  ~WaitingServer();

  void set_reason(std::string reason);

 private:
  struct State;
  class Connection;
  explicit WaitingServer(Options options);

  std::unique_ptr<State> state_;
};

}  // namespace kvorum::app
