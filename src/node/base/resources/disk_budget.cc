#include "node/base/resources/disk_budget.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"
#include "dynamo/records/disk_state.h"
#include "model/calls.h"
#include "model/transaction.h"
#include "node/base/disk.h"
#include "node/base/options.h"
#include "node/base/resources/memory_plan.h"

namespace kvorum::node {
namespace {

constexpr Duration kDiskRetry = 200ms;
constexpr Duration kIdleDiskCheck = 1s;
constexpr Duration kIdleDiskProbe = 10s;

bool row_frees_space(const Command& command) {
  switch (cmd::spec_of(command).behavior.frees) {
    case cmd::Frees::kNo:
      break;
    case cmd::Frees::kYes:
      return true;
    case cmd::Frees::kUnlessPersist:
      return !command.has(kPersistTtl);
    case cmd::Frees::kIfDestroys:
      return same_word(command.args[0], "DESTROY") || same_word(command.args[0], "DELCONSUMER");
  }
  return false;
}

// The opcodes named here have no row: they wrap other commands, or belong to KV.ONCE.
bool frees_space(const Command& command) {
  switch (command.op) {
    case Op::kCloseClient:
    case Op::kUserClient:
      return closes_client(command);
    case Op::kUserOnce:
    case Op::kOnce: {
      Reader reader(command.args[0]);
      Command inner;
      CHECK(decode(reader, inner), "an inner command that was just encoded");
      return frees_space(inner);
    }
    case Op::kExec:
    case Op::kExecWatched:
      return each_command(
          command, [](const Command& each) { return !is_write(each.op) || frees_space(each); });
    default:
      return row_frees_space(command);
  }
}

}  // namespace

DiskBudget::DiskBudget(Runtime& runtime)
    : runtime_(runtime),
      queue_(std::min(runtime.options().unwritten_bytes,
                      plan_memory(runtime.options().memory_budget).unwritten_bytes),
             runtime.now().mono) {}

void DiskBudget::tick() {
  const bool was_stalled = queue_.is_stalled();
  queue_.tick(runtime_.now().mono);
  if (queue_.is_stalled() && !was_stalled) {
    runtime_.log(LogLevel::kError,
                 fmt::format("the disk has stalled: a write has waited for {} s; this node refuses "
                             "writes and hands its partitions to other leaders",
                             DiskQueue::kStalledAfter / 1s));
  } else if (was_stalled && !queue_.is_stalled()) {
    runtime_.log(LogLevel::kInfo, "the disk responds again");
  }
  is_restricted_ = known_.low || queue_.is_stalled();
  needs_probe_ = runtime_.options().process && !known_.low && queue_.idle_time() >= kIdleDiskProbe;
}

store::Batch DiskBudget::take_probe() {
  needs_probe_ = false;
  return {{store::PutRecord{"disk-probe", "1"}}, true};
}

// Workers at other nodes can use up the reserve between two retries.
void DiskBudget::on_written(const WriteDone& written) {
  spare_ = written.spare_space;
  queue_.on_written(written.ticket);
  known_.missing = std::max(known_.missing, written.missing_space);
}

void DiskBudget::on_space(const store::Space& space) {
  if (space.low != known_.low) {
    runtime_.log(
        space.low ? LogLevel::kError : LogLevel::kInfo,
        space.low ? "disk space is low: writes are refused unless they free space; reads continue"
                  : "disk space is available again: writes are accepted");
  }
  known_ = space;
  is_restricted_ = space.low || queue_.is_stalled();
  has_dropped_entries_ = has_dropped_entries_ && space.low;
  if (space.low) {
    queue_.on_full();
  }
  retry_.set(space.low ? runtime_.now().mono + kDiskRetry : Instant::max());
}

bool DiskBudget::accepts(const Command& command) const {
  return !is_restricted_ || (!queue_.is_stalled() && frees_space(command));
}

// A checkpoint, a flush or another program can take a tenth at once. For jobs that are already
// running, the reserve is therefore half of the needed space.
bool DiskBudget::has_used(unsigned percent) const {
  return known_.low &&
         (percent <= kPausingReserve ? reserve_used(known_.needed, known_.missing) >= percent
                                     : known_.missing >= known_.needed / 2 * percent / 100);
}

bool DiskBudget::take(const ReserveClaim& claim) {
  const bool fits = !queue_.is_stalled() && !has_used(claim.percent) && reserve(claim.bytes);
  known_.missing += fits ? claim.bytes : 0;
  return fits;
}

Error DiskBudget::refusal() const {
  return queue_.is_stalled() ? dynamo::stalled_disk_error(runtime_.self())
                             : Error{ErrorCode::kDiskFull, {}};
}

bool DiskBudget::reserve(std::uint64_t bytes) {
  if (!known_.low) {
    return true;
  }
  const bool fits = bytes <= known_.room;
  known_.room -= fits ? bytes : 0;  // until the disk tells anew
  return fits;
}

bool DiskBudget::reserve(const raft::Message& message) {
  using enum raft::MessageType;
  if (!is_restricted_ && !queue_.is_at_limit()) {
    return true;
  }
  if (message.type == kTimeoutNow) {  // a candidate must store its vote
    return !queue_.is_blocked();
  }
  // An empty append announces a commit. Only its reply waits for the disk.
  const bool needs_memory =
      message.type == kSnapshot ||
      (message.type == kAppend && (is_restricted_ || !message.entries.empty()));
  if (needs_memory && queue_.is_backed_up() && !KVORUM_MUTANT(kUnlimitedCopies)) {
    return false;
  }
  std::uint64_t bytes = message.data.size();
  for (const auto& entry : message.entries) {
    bytes += entry.byte_size();
  }
  const bool fits = reserve(bytes);
  has_dropped_entries_ = has_dropped_entries_ || !fits;
  return fits;
}

bool DiskBudget::reserve(const dynamo::Message& message) {
  // Until then, the leaderless replica holds records back
  // (node/replication/leaderless/held_messages.h).
  if (queue_.is_at_limit() && is_restricted_ && !KVORUM_MUTANT(kUnlimitedCopies)) {
    return message.rows.empty();
  }
  if (!known_.low) {
    return true;
  }
  std::uint64_t bytes = 0;
  for (const auto& row : message.rows) {
    bytes += row.key.size() + row.row.size();
  }
  return reserve(bytes);
}

void DiskBudget::drain(Output& out) {
  if (retry_.is_due(runtime_.now().mono)) {
    out.disk.push_back(RetryJob{});
    retry_.cancel();  // until the disk has answered
  }
  // Other programs can fill a real process's disk. The disk answers only if space became low.
  if (!known_.low && runtime_.options().process && runtime_.now().mono >= check_at_) {
    out.disk.push_back(RetryJob{});
    check_at_ = runtime_.now().mono + kIdleDiskCheck;
  }
}

}  // namespace kvorum::node
