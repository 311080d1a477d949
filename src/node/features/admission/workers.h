// Which writes run at the limit of the disk, of the memory for keys or of either maxmemory, so that
// workers can empty a job queue (docs/developing/queues.md, A full node). A node hands out a job
// only while it could store the job's outcome. It changes no command, and only pops wait.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "kv/base/job_shape.h"
#include "node/base/reserve.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/session/sessions.h"
#include "node/features/admission/key_limit.h"
#include "node/features/admission/worker_list.h"

namespace kvorum::node {

// The bytes that the connections of one client may put back. They share it, because a pool may
// return all running jobs through one connection.
struct PutBackCredit {
  static constexpr std::uint64_t kSlackBytes = 4096;  // of each job, such as an error message
  static constexpr std::uint64_t kMaxJobs = 256;

  ClientKey client;
  // These are separate, so that a job which has enqueued too much can still be retried.
  std::uint64_t pushes = kSlackBytes;
  std::uint64_t schedules = kSlackBytes;
  std::uint64_t last_job_bytes = 0;
};

class Workers {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    ClusterModule& cluster;
    Partitions& partitions;
    const DiskBudget& disk;
    const KeyLimit& keys;
    MemoryLimit& maxmemory;
  };

  explicit Workers(const Deps& deps);
  Workers(const Workers&) = delete;  // the sessions and the query router refer to it

  // Every 100 ms.
  void tick();
  void drain() {
    list_.drain();
    if (!paused_.empty()) {
      resume();
    }
  }

  // `pool` is that of maxmemory, or null for the other limits.
  ReserveClaim claim(const Session& session, const Command& write,
                     const MemoryPool* pool = nullptr) const;
  // For a command that is not parsed yet.
  ReserveClaim claim(const Session& session, const CommandSpec& spec, Args args,
                     const MemoryPool& pool) const;
  // For a routed write: notes who sends it, and sets the flags that its leader needs. A host or a
  // leader may be at a limit that this node does not know.
  void prepare(const Session& session, Command& write, Request& request) const {
    if (is_full() || request.is_forwarded() || cmd::spec_of(write).has(cmd::kRunsScript)) {
      identify(session, write, request);
    }
  }
  // Follows prepare(), once for each write.
  void on_write(Session& session, const Command& write, const Request& request) {
    if (is_full() || kv::takes_job(cmd::spec_of(write))) {
      count_write(session, write, request.sent_by);
    }
  }

  // For kv::Options.
  kv::LimitState limit_state(PartitionId id, std::uint64_t partition_bytes) const;
  std::optional<Error> growth_refusal(PartitionId id, const kv::WriteEffect& effect);

  // Returns whether no job may be handed out.
  bool check_pause(PartitionId id);
  std::size_t paused_keyspaces() const;
  // In words. Empty if it has no reserve, or is at no limit.
  ByteView refused_writes(const Keyspace& keyspace) const;

 private:
  struct Shape;

  bool is_full() const {
    return deps_.keys.is_reached() || deps_.disk.is_low() || deps_.maxmemory.is_exhausted();
  }
  bool is_shared() const { return deps_.cluster.version.allows(kSharedWorkersSince); }
  const Keyspace* ordered_keyspace(const Session& session) const;
  bool has_reserve(const Keyspace& keyspace, const MemoryPool* pool = nullptr) const;
  // Whether so many percent of any reserve are in use, with `bytes` more under maxmemory.
  bool has_used(PartitionId id, unsigned percent, std::uint64_t bytes = 0) const;
  bool has_used(const Keyspace& keyspace, unsigned percent, std::uint64_t bytes = 0) const;
  bool is_paused(const Keyspace& keyspace) const;
  void resume();

  kv::Writer writer_of(const Session& session, const Shape& shape) const;
  kv::Writer client_writer(const Session& session, const Shape& shape) const;
  unsigned share_of(const kv::JobShape& shape, kv::Writer writer) const;
  ReserveClaim claim(const Session& session, const Shape& shape, const MemoryPool* pool) const;
  void identify(const Session& session, Command& write, Request& request) const;
  void count_write(Session& session, const Command& write, kv::Writer writer);
  void on_taken(Session& session, const kv::Taken& taken);
  std::optional<Error> maxmemory_refusal(PartitionId id, const kv::WriteEffect& effect,
                                         unsigned percent, bool raises_mark);

  Deps deps_;
  WorkerList list_;
  std::map<ClientKey, std::weak_ptr<PutBackCredit>> credits_;
  std::map<ClientKey, std::uint64_t> newcomer_bytes_;  // at most WorkerList::kMaxWorkers
  std::set<PartitionId> paused_;
  Instant renew_at_;
};

}  // namespace kvorum::node
