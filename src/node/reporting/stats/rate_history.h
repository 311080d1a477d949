// INFO history: the request rates and latencies of all nodes in the last minutes, for the graphs of
// the console. Each node keeps its own copy in memory, about 6 KB for each member.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "health/info.h"

namespace kvorum::node {

class RateHistory {
 public:
  static constexpr Duration kSpan = 300s;

  // Also drops the samples that are older than kSpan.
  void add(Instant now, NodeId node, const status::NodeSummary& summary);
  // One record for each sample, oldest first.
  std::vector<status::Record> records(Instant now) const;

 private:
  // The percentiles are 0 if there were no requests.
  struct Rate {
    float per_sec = 0;
    std::uint32_t p50_usec = 0;
    std::uint32_t p99_usec = 0;
  };
  struct Sample {
    Instant at;
    NodeId node;
    Rate reads;
    Rate writes;
  };

  std::deque<Sample> samples_;
};

}  // namespace kvorum::node
