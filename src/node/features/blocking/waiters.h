// This node's blocking commands, from their start until their reply is delivered or its elements
// are put back (docs/internals/requests.md, Blocking commands).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "kv/base/kept_reply.h"
#include "node/base/auth/authorizer.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/runtime.h"
#include "node/base/session/sessions.h"
#include "node/base/version.h"
#include "node/features/blocking/commands.h"
#include "node/features/blocking/feed_watchers.h"
#include "node/features/blocking/reader_slices.h"
#include "node/features/blocking/scheduler.h"
#include "node/features/blocking/stream_readers.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/integrity/quarantine.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/ordered/write_listener.h"

namespace kvorum::node {

inline constexpr FeatureVersion kRestoredDeadlinesSince(22);

struct Waiter {
  enum class Phase : std::uint8_t {
    kConfirming,  // a ReadIndex round is under way
    kBlocked,
    kAsking,   // its origin has not confirmed the pop yet
    kPopping,  // its command waits for memory, or is in the outbox or the log
    kMissed,   // it is pipelined and replied nil; its request decides what follows
    kDone,
    kPuttingBack,
  };

  // After an error, a pop may still be in progress.
  bool has_result() const { return phase == Phase::kDone || error.has_value(); }
  bool is_waiting() const { return phase < Phase::kPopping; }
  ByteView recorded_reply() const { return read != nullptr ? read->result.reply : reply; }

  WaiterId id = 0;
  ConnId conn;                   // 0 once the client no longer waits for it
  WaitOrigin* origin = nullptr;  // of a forwarded command, while it has `conn`
  PartitionId partition;
  Partition* replica = nullptr;  // without `conn`, it may have been closed
  std::unique_ptr<BlockingCommand> command;
  Instant arrived;
  Instant deadline = Instant::max();

  Phase phase = Phase::kConfirming;
  Instant timer = Instant::max();
  std::optional<Instant> overdue_since;  // when its unconfirmed ReadIndex round first timed out
  std::uint64_t barrier = 0;             // its ReadIndex round
  std::uint64_t seals = 0;               // Outbox::seals() when its pop was added
  std::size_t open_commands = 0;         // Outbox::open_commands() right after that
  bool saw_empty = false;     // at some time after its arrival, so nil is a linearizable reply
  Index missed_at;            // of its last pop that found nothing
  bool is_suspended = false;  // out of the leader's queue, because its origin is silent
  bool is_paused = false;     // the same, because a job's outcome could not be stored
  bool is_held = false;       // by a split, when it was about to pop
  std::optional<std::size_t> source;  // that its next pop is restricted to

  // Of a pop with a large reply, in Phase::kPopping and while it has `conn`.
  std::shared_ptr<ReplyTurns::Turn> turn;
  std::size_t deferred_bytes = 0;  // of that reply, until the pop is in the outbox

  // Pipelined pops (request.h).
  bool is_pipelined = false;
  bool follows_pop = false;  // its pop has kFollowsPop, so nil does not show that a key was empty
  WaiterId next = 0;
  std::vector<Bytes> earlier_put_backs;  // they follow its own, to restore the order of a list

  bool may_read = false;           // the result of XREAD: the local replica has its reply
  std::shared_ptr<ReadTask> read;  // or it was served while the log was applied
  Bytes reply;                     // of a pop or a watch, recorded; empty stands for nil
  kv::ReplyRecorder recorder{reply};
  std::optional<WriteListener::Applied> applied;
  std::optional<Error> error;
};

// An estimate of a pop's reply. The replica must not be locked.
std::size_t popped_bytes(Partition& replica, const Command& pop);

// Each pop is a detached write, whose owner in the outbox stands for the waiter.
class Waiters final : public WriteListener {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const GroupDirectory& groups;
    Authorizer& authorizer;
    Partitions& partitions;
    const Quarantine& quarantine;
    WaitScheduler& scheduler;
    StreamReaders& readers;
    FeedWatchers& watchers;
    ReaderSlices& slices;
    const VersionGate& version;
  };

  explicit Waiters(const Deps& deps) : deps_(deps) {}

  // While that is true, the pops of a partition wait as if their keys were empty.
  void pause_while(std::function<bool(PartitionId)> is_paused) {
    is_paused_ = std::move(is_paused);
  }

  // While that is true, no pop of the partition is sent. Call resume_held() afterwards.
  void hold_while(std::function<bool(PartitionId)> is_held) { is_held_ = std::move(is_held); }
  void resume_held();
  // Whether the command of that owner in an outbox puts elements back.
  bool is_put_back(ConnId owner) const;
  // Removes the put-backs that wait for a later pop of their pipeline, in the matching partitions.
  std::vector<std::pair<PartitionId, Bytes>> take_earlier_put_backs(
      const std::function<bool(PartitionId)>& matches);

  // The connection is woken when the waiter has a result. The waiter lives until release().
  Waiter& start(ConnId conn, Partition& replica, std::unique_ptr<BlockingCommand> command,
                Duration blocked_before, WaitOrigin* origin);
  // Whether the waiter has never waited, and its pop is the last unsent command of the outbox.
  bool may_extend(const Waiter& waiter) const;
  // How many such pops the local replica has elements for, if no waiter has a claim on any.
  std::size_t count_pops(Partition& replica, const Demand& demand, bool is_behind_move) const;
  // Pops without awaiting the result of `ahead`. The log skips the pop if `ahead` finds nothing.
  Waiter& extend(Waiter& ahead, std::unique_ptr<BlockingCommand> command);
  // After a pop that has replied nil.
  void wait_again(Waiter& waiter);
  // Sends a pop that has waited for memory, if its turn has come.
  void resume_pop(Waiter& waiter);
  // Reacts to a confirmation from the waiter's origin, and to its silence.
  void follow_origin(Waiter& waiter);
  // Ends the wait with the error, or else as a timeout. False if it does not wait any more.
  bool interrupt(Waiter& waiter, std::optional<Error> error);
  // Elements that were not `delivered` are put back.
  void release(Waiter& waiter, bool delivered);
  // From now on, closes the connections that would wait. Clients reconnect as they do with Redis.
  void begin_shutdown();

  void drain();
  bool empty() const { return waiters_.empty(); }

  void before_detached_write(ConnId owner, const kv::Table& table) override;
  ReplyWriter& before_write(ConnId owner) override;
  void after_write(ConnId owner, const Applied& applied, Bytes long_reply) override;
  void write_missed(ConnId owner) override;
  void each_read(ConnId, const VisitRead&) override {}

 private:
  Waiter& add(ConnId conn, Partition& replica, std::unique_ptr<BlockingCommand> command,
              Instant arrived);
  bool has_backlog(const Waiter& waiter) const;
  void enqueue(const Waiter& waiter);
  void confirm(Waiter& waiter);
  void inspect_confirmed();
  void inspect(Waiter& waiter, Partition& partition);
  void block(Waiter& waiter);
  void close(Waiter& waiter);
  void on_grant(Waiter& waiter, std::size_t source);
  Result<void> authorize(const Waiter& waiter) const;
  // Pops at once, or when the origin confirms. Without a source, the whole command runs.
  void request_pop(Waiter& waiter, std::optional<std::size_t> source = std::nullopt);
  // Returns whether a split holds the pop (waiters_hold.cc).
  bool hold(Waiter& waiter);
  void pop(Waiter& waiter);
  void send_pop(Waiter& waiter, const Command& command);
  // Returns whether the pop was never sent, and now never will be.
  bool withdraw(const Waiter& waiter);
  void on_written(Waiter& waiter);
  void on_timer(Waiter& waiter);
  void on_unconfirmed(Waiter& waiter);
  void finish(Waiter& waiter, std::optional<Error> error = std::nullopt);
  void put_back(Waiter& waiter);
  void erase(Waiter& waiter);

  // waiters_readers.cc
  void drain_readers();
  // False if it is a reader, and this iteration has no time for another.
  bool gets_time(const Waiter& waiter);
  void inspect_reader(Waiter& waiter);
  void on_read(Waiter& waiter, std::shared_ptr<ReadTask> read);
  void remove_reader(const Waiter& waiter);
  // Returns whether it is a watch whose position has advanced. No further entry wakes it.
  bool withdraw_watch(const Waiter& waiter);
  void finish_reader(Waiter& waiter);
  void wake_readers();

  void enter(Waiter& waiter, Waiter::Phase phase, Instant timer);
  Instant request_deadline() const;
  Error unavailable(const Waiter& waiter) const;
  Waiter* find(WaiterId id);

  Deps deps_;
  std::function<bool(PartitionId)> is_paused_ = [](PartitionId) { return false; };
  std::function<bool(PartitionId)> is_held_ = [](PartitionId) { return false; };
  WaiterId next_id_ = 1;
  // One for each blocked connection, and for each pop that is not delivered yet.
  std::map<WaiterId, Waiter> waiters_;
  std::set<std::pair<Instant, WaiterId>> timers_;
  Timer first_timer_{deps_.runtime.timers()};
  std::set<std::tuple<PartitionId, std::uint64_t, WaiterId>> confirming_;  // by ReadIndex round
  std::vector<WaiterId> written_;                                          // since the last drain
  bool stopping_ = false;
};

}  // namespace kvorum::node
