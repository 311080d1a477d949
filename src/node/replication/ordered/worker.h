// Runs a partition's work on a fiber, one task at a time and one slice in each event-loop
// iteration. While a task is suspended, the partition's state machine is locked.
//
// A task therefore never waits for WorkMemory. A read or a script that is denied memory ends
// without effect, and starts again when it has reserved some. Every other task is only charged.
// Partitions whose writes need more than fits run them one after the other, not interleaved.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/fiber.h"
#include "kv/base/memory_observer.h"
#include "kv/machine/evaluation/supervisor.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/reads/cold_fetcher.h"
#include "node/replication/ordered/reads/read_task.h"
#include "node/replication/ordered/script_timer.h"

namespace kvorum::node {

class Worker final : public kv::Supervisor, private kv::MemoryObserver {
 public:
  enum class Task : std::uint8_t { kApply, kEvaluate, kRead, kRestore, kCheckpoint, kLoad };

  Worker(Runtime& runtime, AppliedState& state, ColdFetcher& cold, WorkMemory& memory)
      : MemoryObserver(memory.small_bytes()),
        runtime_(runtime),
        state_(state),
        cold_(cold),
        memory_(memory) {}

  WorkMemory& memory() { return memory_; }
  bool is_busy() const { return fiber_.is_active(); }
  // False for the rest of the iteration in which a long write ended, so that reads get their turn.
  bool is_free() const { return !is_busy() && paused_in_ != runtime_.iteration(); }
  // Whether the next iteration should follow at once.
  bool is_runnable() const { return is_busy() ? !waits_for_disk_ || cancelled_ : !is_free(); }
  // When committed entries, or the cold data that they need, were last worked on.
  Instant applied_at() const { return applied_at_; }
  // When the current task last did anything but wait for the disk.
  Instant progressed_at() const { return progressed_at_; }
  // Whether the current task may outlast the timeout of the requests that wait for it. A script
  // that ends within the default limit does not count, so a queue of endless loops times out.
  bool is_long() const;
  // For a request that has reached its timeout: when the large commands ahead of it last advanced,
  // if that is recent. It waits for WorkMemory, for client memory, or else for this worker.
  std::optional<Instant> progress_ahead(bool waits_for_memory, bool waits_for_clients) const;
  // Whether the keys may be read. If not, the connection is woken once they may.
  bool await_unlocked(ConnId conn);

  // Runs the first slice. The worker must not be busy.
  void start(Task task, std::function<void()> work);
  // Starts a task that only keeps the keys locked until finish().
  void lock_for_load();
  // Runs the next slice, unless one has run in this iteration or another partition goes first.
  void resume();
  // Makes the task end early: its scripts stop, and it gets no more cold data.
  void cancel() { cancelled_ = true; }
  // Cancels the task and runs it to its end.
  void finish();
  // How long the current script has run, if SCRIPT KILL would stop it and has not yet.
  std::optional<Duration> killable_script_time() const;
  // The FCALL or FCALL_RO that is running, or null.
  const Command* running_function() const;
  // For SCRIPT KILL. Returns whether a script has been running for long enough to be meant.
  bool kill_script();

  std::shared_ptr<ReadTask> make_read(const Command& command, ConnId conn) const;
  bool has_reads() const { return read_token_.use_count() > 1; }
  // Returns whether the read is done. If not, its connection is woken to try again.
  bool try_read(const std::shared_ptr<ReadTask>& read, WallMs log_time);
  // While a backup needs the partition unlocked, no client's read-only script starts.
  void defer_read_scripts(bool defer);

  // For the task itself.
  bool has_yielded() const { return yielded_; }
  void run_read(ReadTask& read, WallMs log_time);
  // The scripts of an evaluation take their memory from `item`. On the last attempt, one that is
  // denied fails with an error. The evaluation takes no further command after `batch_time`.
  void begin_claim(WorkMemory::Item& item, bool is_last_attempt, Duration batch_time) {
    claim_ = {.item = &item, .is_last_attempt = is_last_attempt, .batch_time = batch_time};
  }
  // Returns 0, or else the results are void, and this is what to reserve for the next attempt.
  std::size_t end_claim();

  // kv::Supervisor
  bool fetch(const std::vector<kv::ColdRow>& rows) override;
  void begin_command() override;
  void on_key_changed() override { command_.timer.on_key_changed(runtime_.now().mono); }
  void set_in_call(bool in_call) override {
    command_.timer.set_in_call(in_call, runtime_.now().mono);
  }
  void set_script(const Command* command) override;
  void hold_memory(std::size_t bytes) override;
  std::optional<Error> script_interruption() const override;
  bool is_batch_over() const override;
  void log(int level, ByteView message) override;

 private:
  struct RunningCommand {
    ScriptTimer timer;
    const Command* script = nullptr;
    bool killed = false;
    bool lacks_memory = false;  // its script has to fail
    std::size_t log_lines = 0;
  };
  // The peaks of the running command, in bytes.
  struct Usage {
    std::size_t call = 0;  // the reply and working memory of a command, or of a script's call
    std::size_t lua = 0;
    std::size_t fetched = 0;  // nothing is evicted before the task ends
  };
  // Of a task that can start again.
  struct Claim {
    WorkMemory::Item* item = nullptr;  // a read gets one when it needs much memory
    ReadTask* read = nullptr;
    bool is_last_attempt = false;
    Duration batch_time = {};
    std::size_t denied_bytes = 0;
  };

  // kv::MemoryObserver
  bool may_refuse() const override;
  bool allocate(std::size_t bytes) override;

  // Takes `usage_` from the account. False: the command must not allocate it.
  bool take_memory();
  WorkMemory::Item& task_memory() { return claim_.item != nullptr ? *claim_.item : charged_; }
  void note_large_progress();
  void start_read(const std::shared_ptr<ReadTask>& read, WallMs log_time);
  void run_read_in_shared_slice(ReadTask& read, WallMs log_time);
  WorkMemory::Item& memory_of(ReadTask& read);
  void add_waiter(ConnId conn);
  void wake_waiters();
  // Whether the task is in a write that cannot be denied memory, and needs only CPU time.
  bool runs_write() const;
  bool run_slice();
  void end_slice(bool done);
  void note_progress();

  Runtime& runtime_;
  AppliedState& state_;
  ColdFetcher& cold_;
  WorkMemory& memory_;
  WorkMemory::Item charged_{memory_, WorkMemory::Kind::kCommand};  // of a task without a claim
  Fiber fiber_;
  std::uint64_t ran_in_ = 0;  // iterations
  std::uint64_t paused_in_ = 0;
  std::uint64_t read_in_ = 0;
  std::int64_t read_work_ns_ = 0;  // of the reads that started in that iteration
  Instant applied_at_;
  Instant progressed_at_;
  Instant large_progressed_at_ = Instant::min();  // of a task that held much memory
  std::vector<ConnId> waiters_;
  bool defers_read_scripts_ = false;
  std::shared_ptr<const void> read_token_ = std::make_shared<char>();

  // Of the current task.
  Task task_ = Task::kApply;
  Instant started_;
  kv::Machine::Summary before_;
  bool yielded_ = false;
  bool cancelled_ = false;
  bool is_finishing_ = false;
  bool waits_for_disk_ = false;
  bool is_held_back_ = false;        // by the large write of another partition
  ReadTask* restartable_ = nullptr;  // a read that ends instead of waiting for the disk
  RunningCommand command_;
  Usage usage_;
  Claim claim_;
};

}  // namespace kvorum::node
