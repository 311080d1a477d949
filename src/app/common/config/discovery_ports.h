// The ports on which Redis clients discover the nodes. Unlike the other ports, they have no fixed
// distance from the client port, and a node starts without one that is in use.
#pragma once

#include <array>
#include <cstdint>

#include "app/common/config/config.h"

namespace kvorum::app {

struct DiscoveryPort {
  const char* flag;     // of `server`, `cluster start` and `restore`
  const char* setting;  // of a [[node]] in cluster.toml
  const char* title;
  const char* serves;  // for the help text
  std::uint16_t usual;
  std::uint16_t NodeConfig::* field;
};

inline constexpr std::array kDiscoveryPorts{
    DiscoveryPort{"--sentinel", "sentinel_port", "Sentinel", "the Sentinel protocol",
                  kDefaultSentinelPort, &NodeConfig::sentinel_port},
    DiscoveryPort{"--redis-cluster", "redis_cluster_port", "Cluster", "Redis Cluster clients",
                  12001, &NodeConfig::redis_cluster_port}};

// One value for each entry of kDiscoveryPorts, in that order.
template <class T>
using PerDiscoveryPort = std::array<T, kDiscoveryPorts.size()>;

}  // namespace kvorum::app
