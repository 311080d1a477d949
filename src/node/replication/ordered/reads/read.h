// A read of an ordered keyspace.
//
// A read between two pipelined writes is answered right after the first or right before the second.
// The commit of a write that was sent after the read arrived confirms the leader. Without such a
// write, a linearizable read needs a ReadIndex round.
//
// Keys expire only when an entry is applied. A read that would see one whose deadline has passed
// waits for that entry (read_expiry.cc). A read next to a write has the write's timestamp instead.
//
// A read at `lease` follows the same rules, but a lease can replace the round.
//
// Pipelined linearizable reads of several partitions start their rounds together. Such a round does
// not cover a write that a read ahead of it sees later, nor the writes that preceded that one in
// other partitions. The waiting reads then start new rounds, to keep the connection's order.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "commands/arguments.h"
#include "kv/machine/machine.h"
#include "model/command.h"
#include "model/levels/level_table.h"
#include "node/base/auth/authorizer.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/options.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/base/session/walk.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/integrity/quarantine.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partition_scope.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/ordered/reads/keyspace_reader.h"
#include "node/replication/ordered/reads/saved_key.h"
#include "node/replication/ordered/reads/watches.h"

namespace kvorum::node {

class OrderedRead : public DataRequest {
 public:
  static constexpr Kind kKind = Kind::kOrderedRead;
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    MemoryBudget& memory;
    const GroupDirectory& groups;
    const Keyspaces& keyspaces;
    Authorizer& authorizer;
    Partitions& partitions;

    Watches& watches;
    KeyspaceReader& keyspace_reader;
  };

  // It reads all partitions of `scope`, unless that is empty.
  OrderedRead(const Deps& deps, const Terms& terms, Partition& target, PartitionScope scope = {})
      : DataRequest(kKind, Access::kRead, terms),
        deps_(deps),
        target_(target),
        scope_(std::move(scope)) {
    if (scope_.empty()) {
      partition = terms.partition;
    }
  }

  bool reply_at_once(Session& session, const Command& command) final;
  bool may_follow(Session& session, const Request&) final {
    return partition &&
           (partition == session.started_in || (session.only_reads && is_linearizable(terms_.met)));
  }
  bool needs_new_route() const final { return !is_watch() && !target_.serves(); }
  Result<void> start(Session& session, const Command& command) final;
  bool ready(Session& session) override;
  void reply(Session& session) final;
  std::optional<Error> cancel(Session& session) override;
  std::optional<Error> on_keyspace_dropped(Session&, bool) override {
    return deps_.keyspaces.missing();
  }
  bool must_reply_before_split(const Session&) const final { return is_streaming(); }
  AfterSplit on_split(Session&, bool) final {
    saved_command = encoded(command());
    return AfterSplit::kNeedsRoute;
  }
  bool uses(PartitionId id) const final { return id == terms_.partition || scope_.contains(id); }
  bool is_streaming() const final {
    return (walk_ != nullptr && walk_->streaming) || (task_ != nullptr && task_->is_streaming());
  }
  std::size_t held_bytes() const final {
    return walk_ != nullptr   ? (walk_->walk.bytes() == SIZE_MAX ? 0 : walk_->walk.bytes())
           : task_ != nullptr ? task_->result.reply.capacity()
                              : 0;
  }

  // Only once it has started. The result borrows from the request.
  Command command() const;
  // Deletions are recorded by log index, so a WATCH cannot be answered in the middle of an entry.
  // No write starts behind it, because applying that would force its reply.
  bool is_watch() const { return access == Access::kNone; }
  // Whether it is answered right after the write ahead of it, which replaces its ReadIndex round.
  bool is_behind_write() const { return behind_write_ && !is_watch(); }
  void on_write_cancelled(const Session& session);
  // Null unless it may take long.
  const std::shared_ptr<ReadTask>& task() const { return task_; }
  // Call it just before the reply. Returns whether the read has a task, which it gets now if its
  // reply has turned out to be long.
  bool needs_task(const Session& session);
  // Writes the next part of the finished task's reply. Returns true when only reply() is left to
  // do. `is_paced`: the caller waits for the client to read each part. Otherwise strings are
  // written whole, because the output limit makes an exception only for a single value.
  bool stream_task(Session& session, bool is_paced);

 protected:
  // For WATCH, which is not counted as a read. It is pipelined if it has only one partition.
  OrderedRead(const Deps& deps, const Terms& terms, PartitionScope scope)
      : DataRequest(scope.all().size() == 1 ? kKind : Kind::kOther, Access::kNone, terms),
        deps_(deps),
        target_(scope.at(terms.partition)),
        scope_(std::move(scope)) {
    if (kind == kKind) {
      partition = terms.partition;
    }
  }
  const PartitionScope& scope() const { return scope_; }
  void restart_outdated_rounds(Session& session) {
    if (session.saw_newer_in && session.saw_newer_in != partition) {
      restart_rounds(session);
    }
  }
  bool is_new_enough() const;
  // Whether it can see no expired key or field. If not, the session is woken later.
  bool await_expiry(const Session& session) {
    if (everywhere() || target_.has_deadlines()) {
      return await_due_keys(session);
    }
    expiry_ = Expiry::kDone;
    return true;
  }
  // Restarts the timeout if long work in one of its partitions has progressed.
  bool extend_timeout(Session& session) const;
  // If one of its partitions is locked, the session is woken once it no longer is.
  bool await_unlocked(const Session& session);

  const Deps& deps_;

 private:
  // A read of many keys, done in slices.
  struct Scan {
    Walk walk;
    PartitionId held;  // applies nothing while `hold` exists
    std::shared_ptr<const void> hold;
    Index index;             // its applied index
    bool streaming = false;  // a part of the reply is written
  };

  enum class Expiry : std::uint8_t { kUnchecked, kAwaited, kDone };

  bool everywhere() const { return !partition; }
  // Keys whose deadlines are up to this log time must be gone. Empty if the level allows any.
  std::optional<WallMs> expiry_horizon(const Partition& one) const;
  bool sees_expired(const Command& command) const;
  bool await_due_keys(const Session& session);
  bool await_due_keys_in(Partition& one, WallMs horizon, ConnId conn);
  // Null if none of its replicas is.
  const Partition* quarantined() const;
  // The target, if all of its partitions know their leaders.
  PartitionId first_without_leader() const;
  bool accepts_lease() const { return terms_.met.kind == LevelKind::kLease; }
  // The rounds that this read can join.
  ReadIndex& rounds_of(Partition& target) const {
    return accepts_lease() ? target.lease_index() : target.read_index();
  }
  inline Path path() const;
  // Keeps the command, and sets up the scan or the task that it needs.
  void prepare(Session& session, const Command& command);
  bool waits_for_nothing(const Session& session);
  // For this read, which is the connection's first, and for the started reads behind it.
  void restart_rounds(Session& session);
  // Whether the values are in memory. If not, the session is woken once they are.
  bool fetch_values(const Session& session, const Command& command);
  // The same for this read. If it has to wait, the fetch includes the next pipelined GETs.
  bool fetch_with_pipeline(const Session& session);
  // Whether its reply fits into client memory. If not, the session is woken once it does.
  bool has_memory(const Session& session, const Command& command) const;
  // An upper bound, or 0 if there is no useful one.
  std::size_t reply_bytes(const Command& command) const;
  // Returns false, for a read that has to wait for something other than WorkMemory.
  bool leave_queue();
  // Null if none of its replicas is.
  Partition* locked() const;
  // When the large commands or indexes that it waits for last advanced, if that restarts its
  // timeout.
  std::optional<Instant> progress_ahead() const;
  bool continue_task(Session& session);
  // Reads the next slice, and returns true after the last. Each partition is read atomically.
  bool continue_scan(ConnId conn);
  // Writes the next part of a long reply. Returns true when only reply() is left to do.
  bool stream(Session& session);
  void reply(Session& session, const Command& command);
  // Brings the records of the next pipelined GETs into the processor's cache, all at once.
  void prefetch_pipeline(const Session& session) const;
  void reply_get(Session& session, const kv::KeyRef& key);
  // Fills in the receipt, and records what the session has seen.
  void describe(const kv::RowRead& found, Index index, Receipt& receipt) const;
  void finish(Session& session, Op op, const kv::RowRead& found, Index index);

  Partition& target_;  // the request is replaced before its keyspace is dropped
  PartitionScope scope_;
  bool behind_write_ = false;
  bool prefetched_ = false;
  Expiry expiry_ = Expiry::kUnchecked;
  std::uint32_t expired_partitions_ = 0;  // of its scope, which have nothing more to expire
  WallMs horizon_;                        // in the next one, while it waits there
  std::uint64_t barrier_ = 0;             // the ReadIndex round that it waits for
  std::vector<std::uint64_t> barriers_;   // one for each partition, if it reads all
  Index at_least_;                        // the applied index that it waits for
  Version started_at_;                    // the last version when it began to wait
  Index short_at_;  // the applied index at which its range was too short for a task
  SavedKey key_;
  std::unique_ptr<Scan> walk_;
  std::unique_ptr<RangeRead> range_;
  std::shared_ptr<ReadTask> task_;
};

// WATCH waits like a linearizable read of its keys' partition, or of all if they have several.
class WatchRequest final : public OrderedRead {
 public:
  WatchRequest(const Deps& deps, const Terms& terms, PartitionScope covered)
      : OrderedRead(deps, terms, std::move(covered)) {}
  bool ready(Session& session) override;
  // The keys were not read, so EXEC must abort.
  std::optional<Error> cancel(Session& session) override;
  std::optional<Error> on_keyspace_dropped(Session& session, bool started) override;

 private:
  void abort_exec(Session& session) const;

  bool starts_tracking_ = false;  // it has proposed that its partitions track deletions
};

}  // namespace kvorum::node
