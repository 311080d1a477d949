// What writes do to a job queue, judged by their commands (node/features/admission/workers.h).
#pragma once

#include <cstddef>
#include <cstdint>

#include "model/command.h"
#include "model/commands/table.h"

namespace kvorum::kv {

// Who sends a write. The client's node decides that, and tells the host and the leader.
enum class Writer : std::uint8_t {
  kOther,
  kNewcomer,  // no worker either, but it has written little since the limit was reached
  kWorker,
  kHolder,  // it puts back a job. For a script: its connection has popped
};

inline Writer writer_of(const Command& command) {
  return static_cast<Writer>((command.flags & (kByNewcomer | kByWorker)) / kByNewcomer);
}
inline void set_writer(Command& command, Writer writer) {
  command.flags &= ~std::uint32_t{kByNewcomer | kByWorker};
  command.flags |= static_cast<std::uint32_t>(writer) * kByNewcomer;
}

inline bool takes_job(const cmd::CommandSpec& spec) {
  return spec.queue_use == cmd::QueueUse::kPop || spec.queue_use == cmd::QueueUse::kTake;
}

// What the commands of one write for which takes_job() holds have done.
struct Taken {
  bool has_popped = false;  // also if it found nothing
  bool has_removed = false;
  std::uint32_t bytes = 0;
};

// Of a command, a transaction or a script.
struct JobShape {
  enum class Kind : std::uint8_t { kEnqueue, kRegistration, kOther };
  // A sorted set below this size may be a list of workers.
  static constexpr std::size_t kSmallSetBytes = 1024;

  // `set_bytes` is the size of its key after a ZADD. Transactions use ZADD to record running jobs.
  void add(const cmd::CommandSpec& spec, std::size_t set_bytes, bool is_in_transaction) {
    using enum cmd::QueueUse;
    const auto use = spec.queue_use;
    const bool schedules = use == kSchedule && !is_in_transaction;
    enqueues = enqueues || use == kPush || (schedules && set_bytes >= kSmallSetBytes);
    registers = registers || schedules;
    appends = appends || use == kAppend;
    adds_other = adds_other || (use != kAppend && spec.has(cmd::kDenyOom));
    pops = pops || use == kPop;
    removes = removes || takes_job(spec) || use == kRelease;
  }
  Kind kind() const {
    if (removes) {
      return Kind::kOther;
    }
    if (enqueues || (appends && !adds_other)) {
      return Kind::kEnqueue;
    }
    return registers ? Kind::kRegistration : Kind::kOther;
  }

  bool enqueues = false;
  bool registers = false;
  bool appends = false;
  bool adds_other = false;  // than by XADD
  bool pops = false;
  bool removes = false;
  bool has_script = false;
};

// The state of a partition's limits before an evaluated command.
struct LimitState {
  bool is_reached = false;  // any of them
  bool has_reserve = false;
  bool refuses_like_redis = false;  // at the shared maxmemory, without a reserve
};

// What an evaluated command has done while a limit is reached.
struct WriteEffect {
  JobShape shape;  // of the calls that have changed something
  Writer writer = Writer::kOther;
  LimitState limits;
  bool ignores_maxmemory = false;
  bool adds_keys = false;
  // A script that only removes, and replies with the element that it has removed.
  bool returns_element = false;
  std::uint64_t bytes_before = 0;  // the partition's logical size
  std::uint64_t bytes = 0;
};

}  // namespace kvorum::kv
