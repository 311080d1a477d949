// How much the other end of a lane may send that this end has not released. Over a long link, the
// window grows while the reader keeps up, and shrinks when it does not.
#pragma once

#include <cstddef>

#include "node/base/client_memory.h"
#include "node/base/runtime.h"

namespace kvorum::node {

class LaneWindow {
 public:
  static constexpr std::size_t kInitialBytes = std::size_t{128} << 10;
  static constexpr std::size_t kMaxBytes = raft::TransferWindows::kMaxBytes;

  // What the windows of a node share. It must outlive them.
  struct Budget {
    Runtime& runtime;
    ClientMemory& memory;
    // Of all windows beyond their initial size: credit cannot be taken back, so it is reserved.
    Charge growth{memory.shared(), MemoryKind::kInput};
  };

  LaneWindow() = default;
  LaneWindow(const LaneWindow&) = delete;
  ~LaneWindow() { reset(); }

  std::size_t bytes() const { return bytes_; }
  // The reader has released so many bytes. Returns how many more the peer may send.
  std::size_t credit_for(std::size_t released, NodeId peer, Budget& budget);
  void reset();

 private:
  void retarget(std::size_t released, NodeId peer);

  Budget* budget_ = nullptr;
  std::size_t bytes_ = kInitialBytes;
  std::size_t target_bytes_ = kInitialBytes;
  Instant period_end_ = Instant::min();  // a period lasts one round trip
  std::size_t period_bytes_ = 0;
};

}  // namespace kvorum::node
