// What a follower's request learns for the next one. A reply does not wait for a partition that is
// stuck, but it must wait for one that is merely slow. The answers that come late tell them apart.
#pragma once

#include <cstdint>
#include <map>

#include "model/cluster/query.h"
#include "node/base/runtime.h"

namespace kvorum::node {

class SlowPartitions {
 public:
  // How long a reply waits for other partitions once it has the entries of one.
  static constexpr Duration kReplyDelay = 400ms;

  struct Hint {
    Duration took{};  // until its entries arrived, also after the reply
    NodeId silent;    // the replica that the reply did not wait for
  };

  explicit SlowPartitions(Runtime& runtime) : runtime_(runtime) {}

  // A hint serves one request.
  Hint take(PartitionId id);
  void on_missed(PartitionId id, NodeId silent) { hints_[id].silent = silent; }
  // The answer to this LogQuery will wake the connection, whose request began at `started`.
  void on_asked(std::uint64_t query, ConnId conn, Instant started);
  // Ignores the answers to other queries.
  void on_answer(const Answer& answer);

 private:
  struct Asker {
    ConnId conn;
    Instant started;
  };

  Runtime& runtime_;
  std::map<std::uint64_t, Asker> askers_;  // by query, for the request timeout
  std::map<PartitionId, Hint> hints_;
};

}  // namespace kvorum::node
