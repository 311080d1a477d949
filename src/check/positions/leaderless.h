// Stale reads and lost writes of one leaderless key, across the restarts of its replicas. Private
// to positions/.
#pragma once

#include <span>
#include <vector>

#include "check/positions/check.h"
#include "check/positions/order.h"

namespace kvorum::check::positions {

// What the check has found out about one record.
struct RequestResult {
  RequestId missed = kNoRequest;  // the earlier request of its violation
  Rule rule = Rule::kRealTime;
  bool is_compared = false;
  bool needs_witness = false;
  bool is_stale = false;
  Duration age = {};

  bool is_unwitnessed() const { return needs_witness && missed == kNoRequest; }
};

inline bool quorums_overlap(const Group& write, const Group& read) {
  return write.is_write && write.replicas == read.replicas &&
         write.quorum + read.quorum > read.replicas;
}

// `ids` are all requests of one key in one lineage. `results` is parallel to History::requests, and
// has the violations within each epoch.
void count_stale_leaderless_reads(const History& history, std::span<const RequestId> ids,
                                  std::vector<RequestResult>& results);
void find_lost_writes(const History& history, std::span<const RequestId> ids,
                      std::vector<RequestResult>& results, Losses& losses);

}  // namespace kvorum::check::positions
