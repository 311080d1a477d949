// Checks a node's addresses before it loads its data, and keeps its client ports meanwhile. The
// other ports cannot be kept, because a node that loads or joins answers on them.
#pragma once

#include <list>

#include "app/common/config/config.h"
#include "app/server/server_flags.h"
#include "base/error.h"
#include "net/listener.h"
#include "net/loop.h"

namespace kvorum::app {

class ReservedPorts {
 public:
  Result<void> reserve(const ServerFlags& flags, const NodeConfig& node);
  void release() { listeners_.clear(); }

 private:
  net::Loop loop_;
  std::list<net::Listener> listeners_;
};

}  // namespace kvorum::app
