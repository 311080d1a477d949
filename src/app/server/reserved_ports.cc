#include "app/server/reserved_ports.h"

#include <cstdint>
#include <filesystem>
#include <string>
#include <system_error>

namespace kvorum::app {

Result<void> ReservedPorts::reserve(const ServerFlags& flags, const NodeConfig& node) {
  Result<void> result;
  const auto take = [&](const std::string& host, std::uint16_t port) {
    if (result && port != 0) {
      result = listeners_.emplace_back(loop_).reserve({host, port});
    }
  };
  take(flags.bind_peers, node.peer_port);
  take(flags.bind_http, node.http_port);
  take(flags.bind_http, flags.probe_port);
  if (std::error_code ignored; result && std::filesystem::exists(flags.unix_socket, ignored)) {
    result = listeners_.emplace_back(loop_).open_unix(flags.unix_socket);
  }
  release();
  take(flags.bind, node.resp_port);
  take(flags.bind, node.sentinel_port);
  take(flags.bind, node.redis_cluster_port);
  for (const auto port : node.more_ports) {
    take(flags.bind, port);
  }
  return result;
}

}  // namespace kvorum::app
