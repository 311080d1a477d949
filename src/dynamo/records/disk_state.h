// What the node knows about its disk.
#pragma once

#include <cstdint>
#include <string>

#include "base/error.h"
#include "base/ids.h"

namespace kvorum::dynamo {

enum class DiskState : std::uint8_t {
  kWorking,
  kOverdue,  // reads do not wait for it
  kFull,     // ... and those with conflict=merge get another coordinator
  kStalled,  // ... and writes are refused
};

inline Error stalled_disk_error(NodeId node) {
  return {ErrorCode::kBusy,
          "the disk of node " + std::to_string(node.value()) + " has stalled; nothing was done"};
}

}  // namespace kvorum::dynamo
