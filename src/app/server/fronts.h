// The protocols that a server speaks beside Redis': a port for each, if it has one.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "app/server/announce.h"
#include "model/cluster/members.h"
#include "net/server.h"

namespace kvorum::app {

struct Bind {
  std::string clients;
  std::string http;
};

struct WebAccess {
  std::vector<std::string> origins;  // of pages that may use HTTP, beside the configuration's
  bool faults = false;               // --faults
  std::shared_ptr<const AnnouncedAddresses> announced = nullptr;
  std::string cluster_directory = {};  // of `kvorum cluster`, if the node belongs to one
};

// Of this node, on these addresses, for requests within these limits.
std::vector<net::FrontPort> fronts_of(const ClusterConfig& config, const NodeConfig& node,
                                      const Bind& bind, const WebAccess& web,
                                      const wire::RequestLimits& requests);

// Plain HTTP with only the probe routes, for checkers that have no client certificate.
net::FrontPort probe_front(NodeId self, const net::Address& address);
net::FrontPort unix_socket_front(const std::string& path, const wire::RequestLimits& requests);

// Warns of each discovery port that is in use, and sets it to 0. New installations get such ports
// by default, perhaps beside another program that has them.
void drop_taken_discovery_ports(NodeConfig& self, const std::string& bind,
                                const std::string& config_path);

// Logs the announced address, and whether only this machine can connect.
void log_reachability(const NodeConfig& node, const std::string& bind,
                      const std::string& bind_peers, const Announcement& announcement);

// Names the ports in the log.
void log_fronts(const NodeConfig& node);

}  // namespace kvorum::app
