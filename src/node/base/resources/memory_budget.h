// Keeps the data in memory within Options::memory_budget by evicting values that are on disk.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/base/output.h"
#include "node/base/resources/memory_plan.h"
#include "node/base/resources/work_memory.h"
#include "node/base/runtime.h"

namespace kvorum::node {

class MemoryUser {
 public:
  virtual ~MemoryUser() = default;
  virtual std::size_t memory_bytes() const = 0;
  // The part that cannot be evicted. It may visit every partition.
  virtual std::size_t key_bytes() const { return 0; }
  // Of sorted indexes, which stay in memory like keys, until both reach the limit for keys.
  virtual std::size_t index_bytes() const { return 0; }
  virtual std::size_t partitions() const { return 0; }
  // What it holds for writes to disk that MemoryBudget::writing() does not count.
  virtual std::size_t unwritten_bytes() const { return 0; }
  // Asks the disk for the values that requests are waiting for.
  virtual void fetch(WorkMemory&, Output&) {}
  // Examines so many keys of each partition. Returns whether more could be evicted.
  virtual bool evict(std::size_t /*keys*/) { return false; }
};

class MemoryBudget {
 public:
  explicit MemoryBudget(Runtime& runtime) : runtime_(runtime) {
    runtime.windows().set_limit(work_.transfer_limit());
  }
  void add(MemoryUser& user) { tracked_.push_back(&user); }

  std::size_t used() const;
  // SIZE_MAX without a budget.
  std::size_t available() const;
  // Group 0 is small and read all the time, so it always stays in memory.
  std::size_t available_to(PartitionId id) const {
    return id == kMetaPartition ? SIZE_MAX : available();
  }
  // Whether eviction has failed to meet the budget for a long time.
  bool is_exceeded() const;
  // Whether eviction is far behind.
  bool is_overrun() const;
  // Whether a reply of this size must not be built, and the error that replaces it.
  bool is_too_long(std::size_t reply_bytes) const;
  static Error too_long();

  std::size_t key_bytes() const;
  // What operators see as memory for keys. Indexes give way, so admission counts only key_bytes().
  std::size_t key_and_index_bytes() const;
  std::size_t key_limit() const { return runtime_.options().key_memory_limit; }  // 0: none

  MemoryPlan plan() const { return plan_memory(runtime_.options().memory_budget); }
  // The totals that the plan limits.
  SharedTotal& replay() { return replay_; }
  SharedTotal& writing() { return writing_; }
  SharedTotal& log_cache() { return log_cache_; }
  WorkMemory& work() { return work_; }
  const WorkMemory& work() const { return work_; }

  // Frees a state machine in slices: a million keys at once would stall the event loop.
  void discard(std::unique_ptr<kv::Machine> machine);

  // `unsent_bytes`: published messages and invalidations that peers have not acknowledged.
  // `client_limit`: that of ClientMemory.
  void drain(Output& out, std::size_t unsent_bytes = 0, std::size_t client_limit = SIZE_MAX);

 private:
  void drain_data(Output& out, std::size_t unsent_bytes);
  void evict();
  void free_discarded();

  Runtime& runtime_;
  std::vector<MemoryUser*> tracked_;
  std::optional<Instant> above_since_;
  bool logged_ = false;
  SharedTotal replay_;
  SharedTotal writing_;
  SharedTotal log_cache_;
  WorkMemory work_{
      work_memory_limit(runtime_.options().memory_share, runtime_.options().memory_budget),
      runtime_.options().work_memory_divisor};
  std::vector<std::unique_ptr<kv::Machine>> discarded_;
  Timer free_pause_{runtime_.timers()};
};

}  // namespace kvorum::node
