// maxmemory: the logical size of the ordered keyspaces, and what happens to writes at the limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "kv/storage/table.h"
#include "node/eviction/pending_writes.h"
#include "node/eviction/policy.h"
#include "node/ordered/group_directory.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"
#include "node/session/command_gate.h"
#include "node/session/request.h"
#include "node/session/session.h"

namespace kvorum::node {

class MemoryLimit {
 public:
  struct Usage {
    std::uint64_t bytes = 0;
    std::size_t keys = 0;
    std::size_t candidates = 0;  // keys that the policy may evict
  };

  MemoryLimit(Runtime& runtime, const Partitions& partitions, const GroupDirectory& groups)
      : partitions_(partitions),
        groups_(groups),
        gate_(
            runtime, [this] { return must_wait(); }, Error{ErrorCode::kOom, {}}) {}

  void set_bytes(std::uint64_t bytes) {
    bytes_ = bytes;
    measured_revision_.reset();
  }
  void set_policy(const EvictionPolicy& policy) {
    policy_ = policy;
    measured_revision_.reset();
  }
  std::uint64_t bytes() const { return bytes_; }  // 0: no limit
  const EvictionPolicy& policy() const { return policy_; }

  // Measures the partitions that may have changed, and resumes the writes that waited for
  // eviction. Must be called in every iteration while there is a limit.
  void refresh();
  const Usage& total() const { return total_; }
  const std::map<PartitionId, Usage>& by_partition() const { return by_partition_; }
  // Whether some of the sizes may come from reports.
  bool is_distributed() const { return !groups_.all().empty(); }
  // There must be one besides group 0.
  PartitionId largest() const;

  // This node's writes count from when they are dispatched.
  void on_dispatched(const Command& command, Request& request);
  bool is_reached() const {
    return bytes_ != 0 && total_.bytes + std::max(pending_.bytes(), outbox_bytes_) >= full_at();
  }
  bool is_exhausted() const {
    return bytes_ != 0 && total_.bytes >= full_at() && total_.candidates == 0;
  }
  // The same if the partition had this size.
  bool is_exhausted_at(PartitionId id, std::uint64_t partition_bytes) const;
  // For a command in an ordered keyspace while the limit is reached. Returns null to let it
  // proceed, a request that holds it until keys are evicted or earlier writes are applied, or the
  // error kOom.
  Result<RequestPtr> admit(const Session& session, const CommandSpec& spec, Args args);
  // The same for a forwarded command: false if it has to wait.
  Result<bool> admits(const Session& lane, const Command& command) const;

 private:
  // A limit in which no key fits is reached even without data. Applications test OOM that way.
  std::uint64_t full_at() const { return bytes_ < kv::Table::kKeyOverhead ? 0 : bytes_; }
  // Writes that are only queued, for example behind BLPOP, may never start: nobody waits for those.
  bool must_wait() const {
    return is_reached() && !is_exhausted() && (total_.bytes >= bytes_ || is_writing_);
  }
  // `queued` has the commands of the transaction, if this is its EXEC.
  Result<bool> admits(const Session& session, const CommandSpec& spec,
                      std::optional<ByteView> queued) const;
  std::size_t candidates(std::size_t keys, std::size_t expiring) const;
  void measure_all();
  void measure(const Partition& partition);
  std::uint64_t bytes_of(PartitionId id) const;

  const Partitions& partitions_;
  const GroupDirectory& groups_;
  std::uint64_t bytes_ = 0;
  EvictionPolicy policy_;
  Usage total_;
  PendingWrites pending_;
  std::uint64_t outbox_bytes_ = 0;  // includes the writes whose clients have gone
  bool is_writing_ = false;
  std::map<PartitionId, Usage> by_partition_;
  std::optional<std::uint64_t> measured_revision_;  // of the set of partitions and the reports
  mutable std::optional<PartitionId> largest_;
  CommandGate gate_;
};

}  // namespace kvorum::node
