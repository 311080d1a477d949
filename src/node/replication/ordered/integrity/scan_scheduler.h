// Gives the background scan of one partition at a time its share of the event loop.
#pragma once

#include <cstddef>

#include "node/base/runtime.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class ScanScheduler {
 public:
  ScanScheduler(Runtime& runtime, Partitions& partitions)
      : runtime_(runtime), partitions_(partitions) {}

  // Every 100 ms: lets the scan that has been due for longest check a fixed part of the node's
  // data, within limits. A busy node spreads that over many short steps.
  void begin_round();

 private:
  static constexpr std::size_t kRoundsPerPass = 256;
  static constexpr std::size_t kMinRoundBytes = std::size_t{128} << 10;
  static constexpr std::size_t kMaxRoundBytes = std::size_t{512} << 10;
  static constexpr std::size_t kShortStepBytes = std::size_t{16} << 10;
  static constexpr Duration kStepInterval = 2ms;

  void step();

  Runtime& runtime_;
  Partitions& partitions_;
  PartitionId scanned_;
  std::size_t remaining_ = 0;  // bytes of this round
  Timer timer_{runtime_.timers(), [this] { step(); }};
};

}  // namespace kvorum::node
