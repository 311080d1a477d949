// CONFIG SET maxmemory-clients, which replaces the limit that the node started with.
#pragma once

#include <cstddef>
#include <string>

#include "node/client_memory.h"
#include "node/cluster/settings.h"

namespace kvorum::node {

class ClientMemorySetting {
 public:
  // A percentage refers to `memory_budget`. If that is 0, it returns the node to its own limit.
  ClientMemorySetting(ClientMemory& memory, ClusterSettings& settings, std::size_t memory_budget);
  ClientMemorySetting(const ClientMemorySetting&) = delete;
  ClientMemorySetting& operator=(const ClientMemorySetting&) = delete;

 private:
  std::size_t configured_bytes_;  // 0: no limit
  std::string configured_text_;
};

}  // namespace kvorum::node
