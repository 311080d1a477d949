#include "node/reporting/sentinel/client_view.h"

#include "node/base/cluster/client_host.h"

namespace kvorum::node {

ClientView::ClientView(const Membership& membership, const NodeMonitor& monitor,
                       ByteView local_address)
    : membership_(membership), monitor_(monitor), local_address_(local_address) {}

AnnouncedAddress ClientView::address(NodeId node) const {
  const auto& announced = membership_.announced();
  if (const auto found = announced.find(node); found != announced.end()) {
    return found->second;
  }
  return {client_host(membership_, node, local_address_), membership_.address(node).client_port,
          monitor_.sentinel_port(node)};
}

}  // namespace kvorum::node
