// A write to an ordered keyspace. WriteReplies answers it when its log entry is applied.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "model/command.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partition_scope.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/ordered/reply_turns.h"

namespace kvorum::node {

class OrderedWrite final : public DataRequest {
 public:
  static constexpr Kind kKind = Kind::kOrderedWrite;
  // Of Session::owed: above, no further write begins.
  static constexpr std::size_t kOwedBytes = std::size_t{4} << 20;
  enum class Scope : std::uint8_t { kPartition, kKeyspace, kAllDatabases };
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const Metadata& metadata;
    const GroupDirectory& groups;
    const Keyspaces& keyspaces;
    Partitions& partitions;
  };

  OrderedWrite(const Deps& deps, const Terms& terms, Partition& target,
               Scope scope = Scope::kPartition, PartitionScope covered = {})
      : DataRequest(kKind, Access::kWrite, terms),
        deps_(deps),
        target_(target),
        scope_(scope),
        covered_(std::move(covered)) {
    if (scope == Scope::kPartition) {
      partition = terms.partition;
    }
  }

  // Applying a write also answers the reads ahead of it, whether or not the client reads. So no
  // write starts behind too many bytes of such replies.
  bool may_follow(Session& session, const Request&) override;
  // The databases of a FLUSHALL, and the replicas of a FLUSHDB, may have changed.
  bool needs_new_route() const override { return !partition || !target_.serves(); }
  Result<void> start(Session& session, const Command& command) override;
  bool ready(Session& session) override {
    if (is_deferred_) {
      resume(session);
      return late_check_ != nullptr && late_check_->refusal.has_value();
    }
    if (flushed_ != nullptr) [[unlikely]] {
      finish_rounds(session);
    }
    return false;
  }
  // Only for a write that its late check has refused.
  void reply(Session& session) override;
  // The reads that relied on this write need a ReadIndex round of their own now.
  std::optional<Error> cancel(Session& session) override;
  std::optional<Error> on_keyspace_dropped(Session& session, bool started) override;
  AfterSplit on_split(Session& session, bool started) override;
  bool uses(PartitionId id) const override;

  // For a limit that cannot measure the write while its partition is locked. The write waits for
  // the lock, and is refused if `check` then fails.
  using Check = std::function<Result<void>(const Command&)>;
  void check_when_unlocked(Check check) {
    late_check_ = std::make_unique<LateCheck>(LateCheck{std::move(check), std::nullopt});
  }

  Partition& target() const { return target_; }
  bool is_sent() const { return !is_deferred_ && seals_ != target_.outbox().seals(); }
  // The partitions that have neither applied it nor turned out to be empty.
  std::size_t outstanding() const { return outstanding_; }
  // Returns whether that was the last partition.
  bool on_applied() { return --outstanding_ == 0; }
  // `long_bytes`: the size of its reply if that is longer than kReplyPartBytes.
  void on_replied(std::size_t long_bytes) const {
    if (turn_ != nullptr) {
      target_.reply_turns().on_reply(long_bytes);
    }
  }

 private:
  struct LateCheck {
    Check check;
    std::optional<Error> refusal;
  };

  // The partitions of a FLUSHALL. Most databases are usually empty, and a ReadIndex round that
  // confirms this costs less than an entry.
  struct Flushed {
    std::vector<PartitionId> logged;
    std::map<PartitionId, std::uint64_t> rounds;  // of those that looked empty
  };

  // For a write whose reply may be large. It submits the write, or defers it until its turn.
  void start_large(Session& session, const Command& command);
  // Tries again, once it is first in its queue.
  void resume(Session& session);
  bool passes_late_check(const Session& session, const Command& command);
  // Whether it may be submitted. If not, the session is woken when that may have changed.
  bool take_turn(const Session& session, const Command& command);
  // Why a write has timed out before it was sent.
  Error refusal() const;
  void submit(Partition& target, const Command& command, ConnId conn);
  // Fills `flushed_` and starts its rounds, unless this node lacks one of the replicas.
  Result<void> list_databases(const Session& session);
  // Skips the partitions that are confirmed to be empty, and submits to the other confirmed ones.
  void finish_rounds(Session& session);
  // Without those of databases that were dropped after it started.
  boost::container::small_vector<Partition*, 4> targets() const;
  // Adds the replies of the reads ahead to Session::owed, and returns that.
  std::size_t count_reads_ahead(Session& session);

  const Deps& deps_;
  Partition& target_;  // the request is replaced before its keyspace is dropped
  Scope scope_;
  PartitionScope covered_;            // with Scope::kKeyspace
  std::unique_ptr<Flushed> flushed_;  // with Scope::kAllDatabases, once started
  std::uint64_t seals_ = 0;           // Outbox::seals() when it was added
  std::size_t outstanding_ = 0;
  // It has started, and is not in the outbox yet. No write starts behind it.
  bool is_deferred_ = false;
  std::optional<std::size_t> reply_bytes_;  // an upper limit, if it has needed one for its turn
  std::size_t gained_bytes_ = 0;            // what unapplied writes may add to that
  std::shared_ptr<ReplyTurns::Turn> turn_;
  std::unique_ptr<LateCheck> late_check_;  // until it has passed
};

}  // namespace kvorum::node
