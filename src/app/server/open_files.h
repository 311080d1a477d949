// Counts the open files and sockets of this process.
#pragma once

#include <chrono>
#include <cstdint>

namespace kvorum::app {

class OpenFiles {
 public:
  using Time = std::chrono::steady_clock::time_point;
  // A listing is reused this long for each file in it, which limits its share of the CPU time.
  static constexpr std::chrono::microseconds kReusePerFile{500};

  std::uint64_t count(Time now);

 private:
  std::uint64_t listed_ = 0;
  Time valid_until_ = Time::min();
};

}  // namespace kvorum::app
