// The partitions under one maxmemory limit: those of a keyspace with its own, or all the others.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "kv/storage/table.h"
#include "model/keyspaces/eviction_policy.h"
#include "node/base/reserve.h"
#include "node/base/runtime.h"
#include "node/base/session/command_gate.h"
#include "node/features/eviction/pending_writes.h"
#include "node/features/eviction/reserve_mark.h"
#include "node/features/eviction/size_confirmation.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

// The original partition of a keyspace with its own limit, which no later keyspace can have.
using PoolId = PartitionId;
inline constexpr PoolId kSharedPool{};

// Eviction starts below the limit, so that writes rarely have to wait for it.
inline constexpr std::uint64_t kEvictFromPercent = 98;
inline constexpr std::uint64_t kEvictToPercent = 97;

// Feeds cannot be evicted, so those of a keyspace may use only a quarter of its limit.
inline constexpr std::uint64_t kMaxmemoryPerFeedByte = 4;

class MemoryPool {
 public:
  struct Usage {
    std::uint64_t bytes = 0;
    std::size_t keys = 0;
    std::size_t candidates = 0;    // keys that the policy may evict
    std::uint64_t feed_limit = 0;  // the sum of the feeds' MAXBYTES

    // An estimate, under a volatile policy.
    std::uint64_t evictable_bytes() const {
      return bytes / std::max<std::size_t>(keys, 1) * candidates;
    }
    Usage& operator+=(const Usage& other);
  };

  MemoryPool(const SizeConfirmation::Deps& deps, PoolId id, PendingWrites pending);

  PoolId id() const { return id_; }
  void set_bytes(std::uint64_t bytes) { bytes_ = bytes; }
  void set_policy(const EvictionPolicy& policy) { policy_ = policy; }
  std::uint64_t bytes() const { return bytes_; }  // 0: no limit
  std::uint64_t percent(std::uint64_t part) const { return bytes_ - bytes_ / 100 * (100 - part); }
  const EvictionPolicy& policy() const { return policy_; }
  bool evicts_any_key() const {
    return policy_.order != EvictionPolicy::Order::kNone && !policy_.only_volatile;
  }

  const Usage& total() const { return total_; }
  const std::map<PartitionId, Usage>& by_partition() const { return by_partition_; }
  Usage usage_of(PartitionId id) const;
  // Whether some of the sizes may come from reports.
  bool is_distributed() const { return is_distributed_; }
  // The pool must have a partition.
  PartitionId largest() const;

  // Removes all partitions, and returns them.
  std::map<PartitionId, Usage> take_partitions();
  // Takes the size from the report if there is one.
  void add_partition(PartitionId id, Usage known, const GroupReport* report);
  // Otherwise its size comes from its leader's reports.
  static bool is_measured_locally(const Partition& partition);
  void measure(const Partition& partition);

  // Each refresh passes all partitions with work to note_writes(). Its end resumes held writes.
  void begin_refresh();
  void note_writes(Partition& partition);
  void end_refresh(const Partitions& partitions);

  const PendingWrites& pending() const { return pending_; }
  void on_dispatched(const Command& command, Request& request);
  bool is_reached() const { return bytes_ != 0 && expected_bytes() >= full_at(); }
  bool is_exhausted() const {
    return bytes_ != 0 && total_.bytes >= full_at() && total_.candidates == 0;
  }
  // The same if the partition had this size, and so many percent of the reserve were added.
  bool is_exhausted_at(PartitionId id, std::uint64_t partition_bytes, unsigned percent) const;
  // Writes that are only queued, for example behind BLPOP, may never start: nobody waits for those.
  bool must_wait() const {
    return is_reached() && !is_exhausted() && (total_.bytes >= bytes_ || is_writing_);
  }
  // A limit in which no key fits is reached even without data. Applications test OOM that way.
  bool has_room_for_keys() const { return bytes_ >= kv::Table::kKeyOverhead; }
  // A key of this size would make the pool evict all that it can.
  std::uint64_t oversized_bytes() const {
    return has_room_for_keys() && policy_.order != EvictionPolicy::Order::kNone
               ? percent(kEvictToPercent)
               : UINT64_MAX;
  }
  // The limit, or the mark with so many percent of the reserve.
  std::uint64_t full_at(unsigned percent = 0) const {
    if (!has_room_for_keys()) {
      return 0;
    }
    return percent == 0 ? bytes_ : mark_.bytes() + reserve_of(bytes_) / 10 * percent / 10;
  }
  // Counts the writes in flight.
  bool fits(const ReserveClaim& claim) const {
    return expected_bytes() + claim.bytes < full_at(claim.percent);
  }
  ReserveMark& mark() { return mark_; }
  CommandGate& gate() { return gate_; }
  SizeConfirmation& confirmation() { return confirmation_; }

 private:
  std::uint64_t expected_bytes() const {
    return total_.bytes + std::max(pending_.bytes(), outbox_bytes_);
  }
  std::size_t candidates(const Usage& partition, std::size_t expiring) const;

  PoolId id_;
  std::uint64_t bytes_ = 0;
  EvictionPolicy policy_;
  Usage total_;
  PendingWrites pending_;
  std::uint64_t outbox_bytes_ = 0;  // includes the writes whose clients have gone
  bool is_writing_ = false;
  bool is_distributed_ = false;
  std::map<PartitionId, Usage> by_partition_;
  mutable std::optional<PartitionId> largest_;
  CommandGate gate_;
  SizeConfirmation confirmation_;
  ReserveMark mark_;
};

}  // namespace kvorum::node
