// The host of a node as one client is told it (docs/operating/sentinel.md).
#pragma once

#include <string>

#include "base/address.h"
#include "node/base/cluster/membership.h"

namespace kvorum::node {

// `local_address` is this node's end of the client's connection.
inline std::string client_host(const Membership& membership, NodeId node, ByteView local_address) {
  const auto& announced = membership.announced();
  if (const auto found = announced.find(node); found != announced.end()) {
    return found->second.host;
  }
  const auto member = membership.address(node);
  const auto [reached, port] = split_host_port(local_address);
  const bool is_remote =
      port && *port != "0" && !reached.empty() && reached != "127.0.0.1" && reached != "::1";
  // A loopback address would send a remote client to its own machine.
  return is_remote && member.is_loopback() && member.host == membership.own_address().host
             ? std::string(reached)
             : member.host;
}

}  // namespace kvorum::node
