// Before a fenced replica drops its data, this saves its node's own versions above the stable cut,
// as one RDB file per keyspace. They are never replicated, because the other replicas may have
// dropped the tombstones that supersede them.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/replication/leaderless/module.h"

namespace kvorum::node {

class WriteRescue {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    LeaderlessModule& leaderless;
  };

  explicit WriteRescue(const Deps& deps) : deps_(deps) {}
  // Does a slice of the work, while the replica waits for it.
  void drain();

 private:
  struct Job {
    Incarnation fenced;
    std::deque<Keyspace> keyspaces = {};  // that are left
    // The position in the first of them.
    std::uint32_t partition = 0;
    std::uint32_t range = 0;
    std::vector<Bytes> keys = {};  // found before that position, and not saved yet
    bool has_file = false;
  };

  Result<void> save_slice(Job& job);
  void find_keys(Job& job, PartitionId partition);
  Result<void> put_keys(Job& job, PartitionId partition, Bytes& out);
  void append(Job& job, Bytes piece, bool is_last);

  Deps deps_;
  std::optional<Job> job_;
  Timer next_slice_{deps_.runtime.timers()};
};

}  // namespace kvorum::node
