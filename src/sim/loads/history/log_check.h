// Compares what a follower reads with what the replicas have committed and applied.
//
// Invariants:
// - A follower gets exactly the committed entries after its cursor, in order.
// - A confirmation has the digest and key count of its index, which is not inside a series.
// - It covers every entry that a node had applied, and so may have acknowledged, when the request
//   was sent. With accurate clocks, it also covers those that were applied before its own time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "node/features/history/log_reply.h"
#include "sim/engine/cluster.h"

namespace kvorum::sim {

// Whether no partition's time can be far ahead of the true time, in the run so far.
bool has_accurate_clocks(Cluster& cluster);

struct LogRead {
  NodeId node;
  Instant sent;
  PartitionId partition;
  std::optional<node::LogCursor> after;
};

class LogCheck {
 public:
  LogCheck(Cluster& cluster, std::map<std::string, std::uint64_t>& counts)
      : cluster_(cluster), counts_(counts) {}

  // For a piece with the status kOk, when it arrives.
  void check(const LogRead& read, const node::LogPiece& piece);
  void fail(const LogRead& read, const char* invariant, const std::string& why);

 private:
  void check_entries(const LogRead& read, const node::LogPiece& piece);
  void check_state(const LogRead& read, const node::LogPiece& piece);
  void check_coverage(const LogRead& read, const node::LogConfirmation& confirmation);

  Cluster& cluster_;
  std::map<std::string, std::uint64_t>& counts_;
};

}  // namespace kvorum::sim
