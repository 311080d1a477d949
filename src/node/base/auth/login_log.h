// Reports failed logins in the server log, at a rate that cannot fill a disk.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "node/base/options.h"

namespace kvorum::node {

class LoginLog {
 public:
  static constexpr Duration kWindow = 60s;
  static constexpr std::uint64_t kLinesPerWindow = 5;

  void failed(ByteView user, ByteView address, Instant now, std::vector<LogLine>& log);
  // When a window has ended, reports how many of its failures got no line of their own.
  void tick(Instant now, std::vector<LogLine>& log);
  std::uint64_t total() const { return total_; }

 private:
  Instant window_end_;
  std::uint64_t in_window_ = 0;
  std::uint64_t total_ = 0;
};

}  // namespace kvorum::node
