#include "node/failover/client_view.h"

#include "base/address.h"

namespace kvorum::node {

ClientView::ClientView(const Membership& membership, const NodeMonitor& monitor,
                       ByteView local_address)
    : membership_(membership), monitor_(monitor) {
  const auto [host, port] = split_host_port(local_address);
  if (port && *port != "0" && host != "127.0.0.1" && host != "::1") {
    reached_host_ = host;
  }
}

AnnouncedAddress ClientView::address(NodeId node) const {
  const auto& announced = membership_.announced();
  if (const auto found = announced.find(node); found != announced.end()) {
    return found->second;
  }
  const auto member = membership_.address(node);
  // A loopback address would send a remote client to its own machine.
  const bool is_here = !reached_host_.empty() && member.is_loopback() &&
                       member.host == membership_.own_address().host;
  return {is_here ? reached_host_ : member.host, member.client_port, monitor_.sentinel_port(node)};
}

}  // namespace kvorum::node
