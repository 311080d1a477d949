#include "app/server/fronts.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <boost/asio/ip/host_name.hpp>
#include <cerrno>
#include <chrono>
#include <memory>

#include "app/common/config/discovery_ports.h"
#include "app/common/host/date_field.h"
#include "app/common/local_cluster/process.h"
#include "app/common/version.h"
#include "app/server/peer_list.h"
#include "base/address.h"
#include "front/http_front.h"
#include "front/http_origin.h"

namespace kvorum::app {
namespace {

// JSON says a value of so many bytes in more.
constexpr std::size_t kRoomBesideValue = std::size_t{64} << 10;

net::FrontPort http_port(const ClusterConfig& config, const NodeConfig& self,
                         const std::string& bind, const WebAccess& web) {
  auto options = std::make_shared<front::HttpOptions>();
  options->cluster = config.cluster;
  options->self = self.id;
  options->version = kVersion;
  for (const auto& node : config.nodes) {
    if (node.http_port != 0) {
      options->machines.push_back({node.id, node.host, node.http_port});
    }
  }
  for (const auto* typed : {&config.http_origins, &web.origins}) {
    for (const auto& one : *typed) {
      if (auto origin = front::parse_origin(one)) {
        options->origins.push_back(std::move(*origin));
      } else {
        spdlog::warn("--http-origin: {}", origin.error().detail);
      }
    }
  }
  options->value_bytes = config.max_value_bytes;
  options->list_bytes = std::max(options->list_bytes, 2 * config.max_value_bytes);
  options->limits.body_bytes = config.max_value_bytes + kRoomBesideValue;
  options->own_names = {self.host, bind, boost::asio::ip::host_name()};
  options->faults = web.faults;
  options->announced = web.announced;
  options->cluster_directory = web.cluster_directory;
  options->date = [date = std::make_shared<DateField>()] { return date->now(); };
  Bytes refusal;
  front::append_response(front::error_response(503, "BUSY", "too many clients"), {.close = true},
                         refusal);
  Bytes plain;
  front::append_response(front::error_response(400, "TLS", "this port requires HTTPS"),
                         {.close = true}, plain);
  return {{bind, self.http_port},
          [options](Bytes& out) { return std::make_unique<front::HttpFront>(*options, out); },
          refusal,
          node::Door::kLogin,
          plain};
}

}  // namespace

std::vector<net::FrontPort> fronts_of(const ClusterConfig& config, const NodeConfig& node,
                                      const Bind& bind, const WebAccess& web,
                                      const wire::RequestLimits& requests) {
  std::vector<net::FrontPort> fronts;
  // A client's certificate is as good as an address of this machine.
  const auto without_login = config.requires_client_certificates() || is_loopback(bind.clients)
                                 ? node::Door::kLocal
                                 : node::Door::kNetwork;
  if (node.http_port != 0) {
    fronts.push_back(http_port(config, node, bind.http, web));
  }
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    const auto& protocol = kProtocols[i];
    if (const auto port = node.more_ports[i]; port != 0) {
      fronts.push_back({{bind.clients, port},
                        protocol.make(requests),
                        Bytes(protocol.too_many),
                        without_login,
                        Bytes(protocol.tls_alone)});
    }
  }
  if (node.sentinel_port != 0) {
    fronts.push_back(net::resp_port(
        {bind.clients, node.sentinel_port}, requests, node::Door::kSentinel,
        "-ERR the Sentinel port requires TLS; most clients have a separate setting for it\r\n"));
  }
  if (node.redis_cluster_port != 0) {
    fronts.push_back(net::resp_port({bind.clients, node.redis_cluster_port}, requests,
                                    node::Door::kCluster,
                                    "-ERR the Cluster port requires TLS\r\n"));
  }
  return fronts;
}

net::FrontPort probe_front(NodeId self, const net::Address& address) {
  auto options = std::make_shared<front::HttpOptions>();
  options->self = self;
  options->version = kVersion;
  options->probes_only = true;
  options->limits.body_bytes = 0;
  options->idle_patience = options->head_patience;
  net::FrontPort port;
  port.address = address;
  port.make = [options](Bytes& out) { return std::make_unique<front::HttpFront>(*options, out); };
  front::append_response(front::error_response(503, "BUSY", "too many clients"), {.close = true},
                         port.refusal);
  port.is_probe = true;
  return port;
}

net::FrontPort unix_socket_front(const std::string& path, const wire::RequestLimits& requests) {
  auto front = net::resp_port({}, requests, node::Door::kLogin, {});
  front.path = path;
  return front;
}

void drop_taken_discovery_ports(NodeConfig& self, const std::string& bind,
                                const std::string& config_path) {
  for (const auto& kind : kDiscoveryPorts) {
    auto& port = self.*kind.field;
    if (port != 0 && !port_is_free(bind, port) && errno == EADDRINUSE) {
      spdlog::warn("port {} is in use, so this node starts without a {} port; change {}", port,
                   kind.title,
                   config_path.empty() ? variable_name(kind.setting)
                                       : fmt::format("{} in {}", kind.setting, config_path));
      port = 0;
    }
  }
}

void log_reachability(const NodeConfig& node, const std::string& bind,
                      const std::string& bind_peers, const Announcement& announcement) {
  const auto& announced = announcement.address;
  if (!announced.host.empty()) {
    spdlog::info(
        "announcing {} to clients, with Sentinel port {}, Cluster port {} and HTTP port {}",
        announced.client_text(), announced.sentinel_port, announcement.redis_cluster_port,
        announced.http_port);
  }
  if (is_loopback(bind)) {
    const auto& host = announced.host.empty() ? node.host : announced.host;
    spdlog::log(is_loopback_host(host) ? spdlog::level::info : spdlog::level::warn,
                "this node listens only on the loopback address {}; to serve other machines, start "
                "it with --bind 0.0.0.0 and a password (requirepass)",
                bind);
  } else if (is_loopback(bind_peers) && !is_loopback_host(node.host)) {
    spdlog::warn(
        "the peer port listens only on the loopback address {}, so other nodes cannot reach it at "
        "{}; check --bind-peers",
        bind_peers, node.host);
  }
}

void log_fronts(const NodeConfig& node) {
  if (node.http_port != 0) {
    spdlog::info("HTTP on port {}", node.http_port);
  }
  for (const auto& kind : kDiscoveryPorts) {
    if (const auto port = node.*kind.field; port != 0) {
      spdlog::info("{} on port {}", kind.title, port);
    }
  }
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    if (const auto port = node.more_ports[i]; port != 0) {
      spdlog::info("{} on port {}", kProtocols[i].title, port);
    }
  }
}

}  // namespace kvorum::app
