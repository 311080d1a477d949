#include "node/ordered/worker.h"

#include <algorithm>
#include <utility>

#include "base/shown_text.h"
#include "kv/commands/execute.h"
#include "kv/evaluation/effects.h"
#include "model/calls.h"
#include "model/meta.h"
#include "model/transaction.h"
#include "node/commands/arguments.h"

namespace kvorum::node {
namespace {

// An evaluation takes no further command after this time, so that its clients get their replies.
constexpr Duration kMaxBatchTime = 10ms;
// SCRIPT KILL spares a short script that merely happens to be suspended.
constexpr Duration kKillableAfter = 100ms;
// A read that still lacks cold data then keeps the lock, so that nothing is evicted in between. So
// does one that lacks much.
constexpr int kUnlockedFetches = 3;
constexpr std::size_t kSmallWorkBytes = std::size_t{1} << 20;  // never waits for WorkMemory
constexpr std::size_t kMaxScriptLogLines = 1000;               // of one command
constexpr std::size_t kMaxScriptLogBytes = 1024;               // of one line

// The commands of a transaction carry limits of their own. It then borrows them from `nested`.
void limit_to_small(Command& read, Bytes& nested) {
  read.memory_limit_kb = kSmallWorkBytes >> 10;
  if (is_transaction(read.op)) {
    each_command(read, [&nested](Command inner) {
      inner.memory_limit_kb = kSmallWorkBytes >> 10;
      encode(inner, nested);
      return true;
    });
    read.args[1] = nested;
  }
}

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
  yielded_ = cancelled_ = is_finishing_ = holds_memory_ = false;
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
  if (is_busy() && ran_in_ != runtime_.iteration()) {
    state_.machine->unlock();
    end_slice(fiber_.resume());
  }
}

void Worker::finish() {
  cancelled_ = is_finishing_ = true;
  while (is_busy()) {
    state_.machine->unlock();
    end_slice(fiber_.resume());
  }
}

void Worker::end_slice(bool done) {
  ran_in_ = runtime_.iteration();
  if (!waits_for_disk_) {
    note_progress();
  }
  if (!done) {
    yielded_ = true;
    return state_.machine->lock(before_);
  }
  if (yielded_) {
    paused_in_ = task_ == Task::kRead || task_ == Task::kRestore ? paused_in_ : ran_in_;
    wake_waiters();
  }
}

void Worker::note_progress() {
  progressed_at_ = runtime_.now().mono;
  if (holds_memory_) {
    memory_.note_progress(progressed_at_);
  }
  if (task_ == Task::kApply || task_ == Task::kRestore) {
    applied_at_ = progressed_at_;
  }
}

bool Worker::is_long() const {
  const auto& options = runtime_.options();
  const auto interval = options.progress_interval();
  if (!is_busy() || runtime_.now().mono - started_ < interval) {
    return false;
  }
  const bool may_run_scripts = task_ == Task::kEvaluate || task_ == Task::kRead;
  return !may_run_scripts || command_.timer.limit(options, runtime_.now().mono) >=
                                 options.default_script_timeout() + interval;
}

std::optional<Duration> Worker::killable_script_time() const {
  const Duration time = runtime_.now().mono - command_.timer.started();
  const bool is_killable = command_.script != nullptr && !command_.killed && time >= kKillableAfter;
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

// A read that has no competitor is measured only if it outlasts its first slice. The estimate can
// be far too high, as for a range of scores, so a read that is denied first tries with little.
void Worker::start_read(const std::shared_ptr<ReadTask>& read, WallMs log_time) {
  const auto bytes = memory_.is_idle() ? 0 : work_bytes(*read);
  const bool is_denied = bytes > 0 && !memory_of(*read).admit(bytes);
  if (is_denied && read->is_large) {
    return;
  }
  auto task = [this, read = read, log_time, is_denied] {
    const bool restarts = read->attempts++ < kUnlockedFetches && !read->holds_script;
    restartable_ = restarts ? read.get() : nullptr;
    run_read(*read, log_time, is_denied);
    restartable_ = nullptr;
  };
  // The task moves to the fiber's stack in the first slice, which saves an allocation.
  start(Task::kRead, [&task] {
    const auto own = std::move(task);
    own();
  });
  if (is_busy() && !is_denied) {
    if (const auto held = bytes > 0 ? bytes : work_bytes(*read); held > 0) {
      memory_of(*read).force(held);
      holds_memory_ = true;
    }
  }
}

std::size_t Worker::work_bytes(const ReadTask& read) const {
  const auto& options = runtime_.options();
  if (options.memory_budget == 0 || !read.conn || read.holds_script) {
    return 0;
  }
  const auto command = decoded(read.command);
  const auto& table = state_.machine->table();
  const auto bytes = std::min(kv::value_bytes(command, table), options.kv.command_memory_bytes);
  return bytes <= kSmallWorkBytes ? 0 : bytes * (table.cold() > 0 ? 2 : 1);
}

WorkMemory::Item& Worker::memory_of(ReadTask& read) {
  if (read.memory == nullptr) {
    read.memory = std::make_unique<WorkMemory::Item>(memory_, state_.id, WorkMemory::Kind::kRead,
                                                     [&runtime = runtime_, conn = read.conn] {
                                                       runtime.wake(conn);
                                                       runtime.continue_at_once();
                                                     });
  }
  return *read.memory;
}

void Worker::run_read(ReadTask& read, WallMs log_time, bool only_if_small) {
  read.state = ReadTask::State::kRunning;
  auto command = decoded(read.command);
  Bytes nested;
  if (only_if_small) {
    limit_to_small(command, nested);
  }
  auto result = state_.machine->read_supervised(command, {log_time}, *this);
  // The error may be inside a transaction's reply. A value with the same text only has to wait.
  if (only_if_small &&
      result.reply.find(kv::over_memory_limit(kSmallWorkBytes, false).detail) != Bytes::npos) {
    read.state = ReadTask::State::kWaiting;
    read.is_large = true;
    return;
  }
  if (read.state == ReadTask::State::kRunning) {
    read.state = ReadTask::State::kDone;
    read.result = std::move(result);
    read.unsent = kv::PartialReplay(read.result.reply);
    read.index = state_.machine->applied();
  }
  if (read.memory != nullptr) {
    if (read.is_done()) {  // its client is charged for the reply before the next read starts
      runtime_.wake(read.conn);
    }
    read.memory.reset();
  }
}

bool Worker::fetch(const std::vector<kv::ColdRow>& rows) {
  if (restartable_ != nullptr && ColdFetcher::is_one_part(rows)) {
    restartable_->state = ReadTask::State::kWaiting;
    cold_.request(rows, restartable_->conn);
    return false;
  }
  if (command_.script != nullptr) {  // nothing is evicted before it ends
    for (const auto& row : rows) {
      command_.fetched_bytes += row.bytes;
    }
    if (command_.fetched_bytes > kSmallWorkBytes) {
      hold_memory(command_.lua_bytes);
    }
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

void Worker::begin_command() { command_ = {ScriptTimer(runtime_.now().mono)}; }

// Older work is running meanwhile, so the event loop does not sleep, and no wake-up is needed.
void Worker::hold_memory(std::size_t bytes) {
  command_.lua_bytes = bytes;
  while (!script_memory_.admit(bytes + command_.fetched_bytes) && !script_interruption()) {
    command_.waited_for_memory = true;
    Fiber::suspend();
  }
}

std::optional<Error> Worker::script_interruption() const {
  if (cancelled_) {
    return Error{ErrorCode::kTimeout, "the script was interrupted; nothing was done"};
  }
  if (command_.killed) {
    return Error{ErrorCode::kGeneric, "Script killed by user with SCRIPT KILL; nothing was done"};
  }
  auto late = command_.timer.check(runtime_.options(), runtime_.now().mono);
  if (late && command_.waited_for_memory) {
    late->detail += "; it waited for memory that other commands were using";
  }
  return late;
}

bool Worker::is_batch_over() const {
  return cancelled_ || runtime_.now().mono - started_ >= kMaxBatchTime;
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
