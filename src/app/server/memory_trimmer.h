// The allocator keeps freed memory for five seconds, which under load can be more than a small node
// has to spare. This thread returns it at once while the process is near its share.
#pragma once

#include <cstdint>
#include <thread>

namespace kvorum::app {

class MemoryTrimmer {
 public:
  // Does nothing if the share is 0.
  explicit MemoryTrimmer(std::uint64_t share);

 private:
  std::jthread thread_;
};

}  // namespace kvorum::app
