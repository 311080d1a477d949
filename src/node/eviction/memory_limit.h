// maxmemory: the logical size of the ordered keyspaces, and what happens to writes at the limit.
#pragma once

#include <cstdint>
#include <map>

#include "node/eviction/policy.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"
#include "node/session/command_gate.h"
#include "node/session/request.h"

namespace kvorum::node {

class MemoryLimit {
 public:
  struct Usage {
    std::uint64_t bytes = 0;
    std::size_t keys = 0;
    std::size_t candidates = 0;  // keys that the policy may evict
  };

  MemoryLimit(Runtime& runtime, const Partitions& partitions)
      : partitions_(partitions),
        gate_(
            runtime, [this] { return must_wait(); }, Error{ErrorCode::kOom, {}}) {}

  void set_bytes(std::uint64_t bytes) { bytes_ = bytes; }
  void set_policy(const EvictionPolicy& policy) { policy_ = policy; }
  std::uint64_t bytes() const { return bytes_; }  // 0: no limit
  const EvictionPolicy& policy() const { return policy_; }

  // Measures the partitions, and resumes the writes that waited for eviction.
  void refresh();
  const Usage& total() const { return total_; }
  const std::map<PartitionId, Usage>& by_partition() const { return by_partition_; }

  // This node's writes count from when they are dispatched.
  void on_dispatched(const Command& command);
  bool is_reached() const { return bytes_ != 0 && total_.bytes + in_flight_bytes_ >= bytes_; }
  bool is_exhausted() const {
    return bytes_ != 0 && total_.bytes >= bytes_ && total_.candidates == 0;
  }
  // For a command in an ordered keyspace while the limit is reached. Returns null to let it
  // proceed, a request that holds it until keys are evicted or earlier writes are applied, or the
  // error kOom.
  Result<RequestPtr> admit(const CommandSpec& spec, Args args);

 private:
  bool must_wait() const { return is_reached() && !is_exhausted(); }

  const Partitions& partitions_;
  std::uint64_t bytes_ = 0;
  EvictionPolicy policy_;
  Usage total_;
  std::uint64_t in_flight_bytes_ = 0;
  std::map<PartitionId, Usage> by_partition_;
  CommandGate gate_;
};

}  // namespace kvorum::node
