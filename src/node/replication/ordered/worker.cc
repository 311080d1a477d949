#include "node/replication/ordered/worker.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "base/shown_text.h"
#include "base/work.h"
#include "commands/arguments.h"
#include "kv/base/recording_size.h"
#include "kv/commands/execute.h"
#include "kv/machine/evaluation/effects.h"
#include "kv/storage/table.h"
#include "model/calls.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

// SCRIPT KILL spares a short script that merely happens to be suspended.
constexpr Duration kKillableAfter = 100ms;
// A command lets the large writes of other partitions go first each time its scripts run this long.
constexpr Duration kLongScript = 100ms;
// A read that still lacks cold data then keeps the lock, so that nothing is evicted in between. So
// does one that lacks much.
constexpr int kUnlockedFetches = 3;
// A denied task reserves this multiple, so one that grows step by step needs few attempts.
constexpr std::size_t kRetryFactor = 2;
// After so many request timeouts, a script's progress no longer keeps others waiting for memory.
constexpr int kAwaitedScriptTimeouts = 6;
// A script that has fetched no more than this has all of its limit for Lua objects.
constexpr std::size_t kUncountedFetchBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxScriptLogLines = 1000;  // of one command
constexpr std::size_t kMaxScriptLogBytes = 1024;  // of one line

}  // namespace

bool Worker::await_unlocked(ConnId conn) {
  if (!state_.machine->is_locked()) {
    return true;
  }
  add_waiter(conn);
  return false;
}

void Worker::add_waiter(ConnId conn) {
  if (conn && (waiters_.empty() || waiters_.back() != conn)) {
    waiters_.push_back(conn);
  }
}

void Worker::wake_waiters() {
  for (const auto conn : std::exchange(waiters_, {})) {
    runtime_.wake(conn);
  }
}

void Worker::defer_read_scripts(bool defer) {
  if (std::exchange(defers_read_scripts_, defer) && !defer) {
    wake_waiters();
  }
}

void Worker::start(Task task, std::function<void()> work) {
  task_ = task;
  started_ = runtime_.now().mono;
  before_ = state_.machine->summary();
  yielded_ = cancelled_ = is_finishing_ = is_held_back_ = false;
  usage_ = {};
  kv::recording_bytes = 0;
  state_.machine->table().memory_observer() = this;
  state_.machine->set_memory_limits(runtime_.options().kv);
  // Every module reads group 0 at any time, so it is never locked.
  const auto slice = state_.id == kMetaPartition ? Duration::max() : runtime_.options().work_slice;
  end_slice(fiber_.start(std::move(work), slice.count()));
}

void Worker::lock_for_load() {
  start(Task::kLoad, [this] {
    waits_for_disk_ = true;
    while (!is_finishing_) {
      Fiber::suspend();
    }
    waits_for_disk_ = false;
  });
}

void Worker::resume() {
  if (!is_busy() || ran_in_ == runtime_.iteration()) {
    return;
  }
  is_held_back_ = runs_write() && !cancelled_ && !task_memory().may_run();
  if (is_held_back_) {
    command_.timer.postpone(runtime_.now().mono - progressed_at_);
    return note_progress();  // the partition that goes first always advances
  }
  end_slice(run_slice());
}

void Worker::finish() {
  cancelled_ = is_finishing_ = true;
  while (is_busy()) {
    end_slice(run_slice());
  }
}

bool Worker::runs_write() const {
  return (task_ == Task::kApply || task_ == Task::kEvaluate) && command_.script == nullptr &&
         !waits_for_disk_;
}

bool Worker::run_slice() {
  state_.machine->unlock();
  kv::recording_bytes = 0;
  return fiber_.resume();
}

void Worker::end_slice(bool done) {
  ran_in_ = runtime_.iteration();
  if (!waits_for_disk_) {
    note_progress();
  }
  if (!done) {
    yielded_ = true;
    if (runs_write() && kv::recording_bytes > std::max(usage_.call, memory_.small_bytes())) {
      allocate(kv::recording_bytes);
    }
    const auto now = runtime_.now().mono;
    if (waits_for_disk_ ||
        (command_.script != nullptr && command_.timer.script_time(now) >= kLongScript)) {
      task_memory().step_aside();
      // A transaction that alternates scripts and commands must not lose its turn at each script.
      command_.timer.reset_script_time(now);
    }
    return state_.machine->lock(before_);
  }
  if (!KVORUM_MUTANT(kKeptTaskMemory)) {
    charged_.pause();
  }
  if (yielded_) {
    paused_in_ = task_ == Task::kRead || task_ == Task::kRestore ? paused_in_ : ran_in_;
    wake_waiters();
  }
}

void Worker::note_progress() {
  progressed_at_ = runtime_.now().mono;
  if (task_memory().holds()) {
    note_large_progress();
  }
  if (task_ == Task::kApply || task_ == Task::kRestore) {
    applied_at_ = progressed_at_;
  }
}

void Worker::note_large_progress() {
  const auto now = runtime_.now().mono;
  if (command_.script == nullptr ||
      now - started_ < kAwaitedScriptTimeouts * runtime_.options().request_timeout) {
    large_progressed_at_ = now;
    task_memory().note_progress();
  }
}

std::optional<Instant> Worker::progress_ahead(bool waits_for_memory, bool waits_for_clients) const {
  const auto now = runtime_.now().mono;
  const auto since = now - runtime_.options().request_timeout;
  if (waits_for_memory) {
    return memory_.is_stalled_since(since) ? std::nullopt : std::optional(now);
  }
  const auto progress = waits_for_clients && !is_busy()
                            ? std::max(large_progressed_at_, memory_.progressed_at())
                            : large_progressed_at_;
  return progress > since ? std::optional(progress) : std::nullopt;
}

bool Worker::is_long() const {
  const auto& options = runtime_.options();
  const auto interval = options.progress_interval();
  if (!is_busy() || runtime_.now().mono - started_ < interval) {
    return false;
  }
  const bool may_run_scripts = !is_held_back_ && (task_ == Task::kEvaluate || task_ == Task::kRead);
  return !may_run_scripts || command_.timer.limit(options, runtime_.now().mono) >=
                                 options.unreported_script_time() + interval;
}

std::optional<Duration> Worker::killable_script_time() const {
  const Duration time = runtime_.now().mono - command_.timer.started();
  const bool is_killable = command_.script != nullptr && !command_.killed &&
                           claim_.denied_bytes == 0 && time >= kKillableAfter;
  return is_killable ? std::optional(time) : std::nullopt;
}

const Command* Worker::running_function() const {
  const auto* const script = command_.script;
  return script != nullptr && cmd::spec_of(*script).name.starts_with("fcall") ? script : nullptr;
}

bool Worker::kill_script() {
  command_.killed = command_.killed || killable_script_time().has_value();
  return command_.script != nullptr && command_.killed;
}

std::shared_ptr<ReadTask> Worker::make_read(const Command& command, ConnId conn) const {
  auto read = std::make_shared<ReadTask>();
  read->conn = conn;
  read->token = read_token_;
  read->holds_script = kv::holds_script(command);
  encode(command, read->command);
  return read;
}

bool Worker::try_read(const std::shared_ptr<ReadTask>& read, WallMs log_time) {
  if (is_busy()) {
    read->leave_queue();
  } else if (read->state == ReadTask::State::kWaiting) {
    if (defers_read_scripts_ && read->conn && read->holds_script) {
      read->leave_queue();
      add_waiter(read->conn);
      return false;
    }
    start_read(read, log_time);
  }
  if (!read->is_done()) {
    await_unlocked(read->conn);
  }
  return read->is_done();
}

void Worker::start_read(const std::shared_ptr<ReadTask>& read, WallMs log_time) {
  if (read->needed_bytes > 0 && !memory_of(*read).admit(read->needed_bytes)) {
    return;
  }
  auto task = [this, read = read, log_time] {
    const bool restarts = read->attempts++ < kUnlockedFetches && !read->holds_script;
    restartable_ = restarts ? read.get() : nullptr;
    claim_ = {.item = read->memory.get(), .read = read.get()};
    run_read_in_shared_slice(*read, log_time);
    claim_ = {};
    restartable_ = nullptr;
  };
  // The task moves to the fiber's stack in the first slice, which saves an allocation.
  start(Task::kRead, [&task] {
    const auto own = std::move(task);
    own();
  });
}

// Otherwise any number of reads that each fit into a slice could run in one iteration.
void Worker::run_read_in_shared_slice(ReadTask& read, WallMs log_time) {
  if (std::exchange(read_in_, runtime_.iteration()) != runtime_.iteration()) {
    read_work_ns_ = 0;
  }
  const auto slice_ns = work::credit_ns;
  work::credit_ns -= read_work_ns_;
  run_read(read, log_time);
  read_work_ns_ = yielded_ ? 0 : slice_ns - work::credit_ns;
}

WorkMemory::Item& Worker::memory_of(ReadTask& read) {
  if (read.memory == nullptr) {
    read.memory = std::make_unique<WorkMemory::Item>(
        memory_, read.holds_script ? WorkMemory::Kind::kScript : WorkMemory::Kind::kCommand,
        [&runtime = runtime_, conn = read.conn] { runtime.wake(conn); });
  }
  return *read.memory;
}

void Worker::run_read(ReadTask& read, WallMs log_time) {
  read.state = ReadTask::State::kRunning;
  const auto command = decoded(read.command);
  // These two have no memory limit, so they do not report their size.
  const bool is_string = command.op == Op::kGet || command.op == Op::kGetRange;
  kv::LongRead result;
  if (!is_string || allocate(kv::value_bytes(command, state_.machine->table()))) {
    result = state_.machine->read_supervised(command, {log_time}, *this);
  }
  if (claim_.denied_bytes > 0) {
    read.state = ReadTask::State::kWaiting;
    read.needed_bytes = kRetryFactor * claim_.denied_bytes;
    return;
  }
  if (read.state != ReadTask::State::kRunning) {  // it waits for the disk
    return read.leave_queue();
  }
  read.state = ReadTask::State::kDone;
  read.result = std::move(result);
  read.unsent = kv::PartialReplay(read.result.reply);
  read.index = state_.machine->applied();
  if (read.memory != nullptr) {
    runtime_.wake(read.conn);  // its client is charged for the reply before the next read starts
    read.memory.reset();
  }
}

std::size_t Worker::end_claim() {
  const auto claim = std::exchange(claim_, {});
  if (claim.denied_bytes == 0) {
    claim.item->release();
  }
  return kRetryFactor * claim.denied_bytes;
}

// An evaluation must run its other commands exactly as applying them will.
bool Worker::may_refuse() const {
  return claim_.read != nullptr || (claim_.item != nullptr && command_.script != nullptr);
}

bool Worker::allocate(std::size_t bytes) {
  if (!is_busy()) {  // a short read, which writes straight to its connection
    return true;
  }
  usage_.call = std::max(usage_.call, bytes);
  return take_memory();
}

void Worker::hold_memory(std::size_t bytes) {
  usage_.lua = std::max(usage_.lua, bytes);
  take_memory();
}

bool Worker::take_memory() {
  const bool script_ends = command_.script != nullptr && (command_.killed || command_.lacks_memory);
  if (claim_.denied_bytes > 0 || (script_ends && may_refuse())) {
    return false;
  }
  const auto bytes = usage_.call + usage_.lua + usage_.fetched;
  if (bytes <= memory_.small_bytes()) {
    return true;
  }
  if (claim_.read != nullptr) {
    claim_.item = &memory_of(*claim_.read);
  }
  // A transaction must not start again after SCRIPT KILL has stopped one of its scripts.
  if (!may_refuse() || command_.killed || task_memory().admit(bytes)) {
    task_memory().charge(bytes);
    note_large_progress();
    return true;
  }
  if (claim_.is_last_attempt) {
    command_.lacks_memory = true;
    task_memory().pause();
  } else {
    claim_.denied_bytes = bytes;
  }
  return false;
}

bool Worker::fetch(const std::vector<kv::ColdRow>& rows) {
  if (claim_.denied_bytes > 0) {
    return false;
  }
  if (restartable_ != nullptr && ColdFetcher::is_one_part(rows)) {
    restartable_->state = ReadTask::State::kWaiting;
    cold_.request(rows, restartable_->conn);
    return false;
  }
  for (const auto& row : rows) {
    usage_.fetched += row.bytes;
  }
  // Without the rows, an evaluation is void. A script that only has to fail therefore gets them.
  if (!take_memory() && claim_.denied_bytes > 0) {
    return false;
  }
  cold_.request(rows, ConnId());
  do {
    note_progress();
    waits_for_disk_ = true;
    while (!cancelled_ && !cold_.has_arrived()) {
      Fiber::suspend();
    }
    waits_for_disk_ = false;
    if (cancelled_ || !cold_.restore_arrived()) {
      return false;
    }
  } while (cold_.is_partly_restored());
  return true;
}

void Worker::begin_command() {
  command_ = {ScriptTimer(runtime_.now().mono)};
  usage_ = {};
  kv::recording_bytes = 0;
}

void Worker::set_script(const Command* command) {
  command_.timer.set_in_script(command != nullptr, runtime_.now().mono);
  command_.script = command;
  command_.lacks_memory = false;
}

std::optional<Error> Worker::script_interruption() const {
  if (cancelled_) {
    return Error{ErrorCode::kTimeout, "the script was interrupted; nothing was done"};
  }
  if (command_.killed) {
    return Error{ErrorCode::kGeneric, "Script killed by user with SCRIPT KILL; nothing was done"};
  }
  // Fetched data stays in memory beside the Lua objects and the reply that are made of it.
  if (const auto limit = runtime_.options().kv.command_memory_bytes;
      usage_.fetched > kUncountedFetchBytes && usage_.fetched + usage_.lua > limit) {
    return kv::over_memory_limit(limit);
  }
  if (command_.lacks_memory || claim_.denied_bytes > 0) {
    return Error{ErrorCode::kOom,
                 "the script waited for memory that other commands were using; nothing was done"};
  }
  return command_.timer.check(runtime_.options(), runtime_.now().mono);
}

bool Worker::is_batch_over() const {
  return cancelled_ || claim_.denied_bytes > 0 ||
         runtime_.now().mono - started_ >= claim_.batch_time;
}

// The levels are redis.LOG_DEBUG, LOG_VERBOSE, LOG_NOTICE and LOG_WARNING.
void Worker::log(int level, ByteView message) {
  if (command_.log_lines++ < kMaxScriptLogLines) {
    runtime_.log(level >= 3   ? LogLevel::kWarn
                 : level == 2 ? LogLevel::kInfo
                              : LogLevel::kDebug,
                 "script: " + printable(message.substr(0, kMaxScriptLogBytes)));
  }
}

}  // namespace kvorum::node
