// The addresses of the nodes as one client is told them (docs/operating/sentinel.md).
#pragma once

#include <string>

#include "node/base/cluster/membership.h"
#include "node/reporting/sentinel/monitor.h"

namespace kvorum::node {

class ClientView {
 public:
  // `local_address` is this node's end of the client's connection.
  ClientView(const Membership& membership, const NodeMonitor& monitor, ByteView local_address);

  AnnouncedAddress address(NodeId node) const;

 private:
  const Membership& membership_;
  const NodeMonitor& monitor_;
  std::string local_address_;
};

}  // namespace kvorum::node
