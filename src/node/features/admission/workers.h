// A node hands out a job only while it could store the job's outcome. These rules hold for the
// disk, the limit for keys and both kinds of maxmemory (docs/developing/queues.md, A full node).
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "kv/base/job_shape.h"
#include "node/base/reserve.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/session/command_gate.h"
#include "node/features/admission/key_limit.h"

namespace kvorum::node {

class Workers {
 public:
  struct Deps {
    Runtime& runtime;
    const Metadata& metadata;
    Partitions& partitions;
    const DiskBudget& disk;
    const KeyLimit& keys;
    const MemoryLimit& maxmemory;
  };

  explicit Workers(const Deps& deps)
      : deps_(deps), retries_(deps.runtime, [] { return true; }, Error{ErrorCode::kOom, {}}) {}

  // Every 100 ms.
  void tick() { retries_.wake_all(); }

  // Notes a pop, and maintains Session::holds_job.
  void on_write(Session& session, const Command& write, const Request& request);

  // `pool` is that of maxmemory, or null for the other limits.
  ReserveClaim claim(const Session& session, const Command& write,
                     const MemoryPool* pool = nullptr) const;
  // For a command that is not parsed yet.
  ReserveClaim claim(const Session& session, const CommandSpec& spec, Args args,
                     const MemoryPool& pool) const;
  // Returns a gate for the retry of a failed job that no longer fits the reserve, and otherwise
  // null. `inner` is the command inside the prefixes of `args`.
  RequestPtr admit_retry(const Session& session, const CommandSpec& spec, Args inner, Args args);
  // Otherwise the keyspace gets the replies of Redis, except for a worker that starts.
  bool has_reserve(const Keyspace& keyspace, const MemoryPool& pool) const;
  // For kv::Options::script_refusal.
  std::optional<Error> script_refusal(PartitionId id, const kv::ScriptEffect& effect) const;

  // The error of a limit whose reserve is nearly used up. No job is handed out meanwhile.
  std::optional<Error> pause_of(PartitionId id) const;
  std::size_t paused_keyspaces() const;

 private:
  struct Shape;

  ReserveClaim claim(const Session& session, const Shape& shape, const MemoryPool* pool) const;
  unsigned allowance(const Keyspace& keyspace, kv::Writer writer, const MemoryPool* pool) const;
  bool may_hold_jobs(const Keyspace& keyspace, const MemoryPool* pool, bool only_lists) const;
  bool has_recent_pop(const Keyspace& keyspace) const;
  bool has_room_in_reserves(PartitionId id, std::uint64_t bytes) const;

  Deps deps_;
  CommandGate retries_;  // each has a condition of its own
  // Pops that wait, or are forwarded, do not reach this node's tables.
  std::map<KeyspaceId, Instant> popped_at_;
};

}  // namespace kvorum::node
