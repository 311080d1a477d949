// Decides whether a write proceeds, waits or is refused. limits.h says where each limit applies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>
#include <utility>

#include "commands/prefixes.h"
#include "kv/base/options.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/session/sessions.h"
#include "node/features/admission/busy_scripts.h"
#include "node/features/admission/client_pause.h"
#include "node/features/admission/key_limit.h"
#include "node/features/admission/limits.h"
#include "node/features/admission/once_room.h"
#include "node/features/admission/workers.h"
#include "node/features/admission/write_permits.h"
#include "node/features/eviction/module.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/scripts/module.h"

namespace kvorum::node {

class Admission {
 public:
  using Stage = AdmissionStage;

  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    DiskBudget& disk;
    MemoryBudget& memory;
    Partitions& partitions;
    ClusterModule& cluster;
    const GroupDirectory& groups;
    const RunningScripts& scripts;
    LeaderlessModule& leaderless;
    EvictionModule& eviction;
  };
  struct Candidate {
    Stage stage;
    const Session& session;
    const Invocation* call = nullptr;  // at kArrival
    const Command* command = nullptr;  // at all other stages, where the keyspace must exist
    Pending* pending = nullptr;        // at kQueue
    Instant arrived = {};  // at kArrival and kHost: no earlier than the command reached this node
  };
  struct Verdict {
    enum class Action : std::uint8_t { kProceed, kWait, kRefuse };

    bool proceeds() const { return action == Action::kProceed; }
    bool waits() const { return action == Action::kWait; }

    Action action = Action::kProceed;
    // What waits in the connection's queue: at kArrival in the command's place, and at kQueue ahead
    // of it. At kHost there is none, and the lane asks again. Nothing waits at the other stages.
    RequestPtr gate = nullptr;
    Error error = {};  // of a refusal
  };

  explicit Admission(const Deps& deps);
  Admission(const Admission&) = delete;  // its parts refer to one another

  // The fast path: if this is false, decide() would let the command proceed. It reads the flags
  // of the limits themselves, because several of them change between two commands of a pipeline.
  template <Stage kStage>
  [[gnu::always_inline]] bool may_limit(const Command* command = nullptr,
                                        const Pending* pending = nullptr) const {
    return is_any_active<kStage>(command, pending,
                                 std::make_index_sequence<limits_at(kStage).size()>());
  }
  Verdict decide(const Candidate& candidate);
  // For a command that has waited at kHost for the request timeout.
  Error timeout_error(const Session& lane, const Command& command) const;
  // What a script adds is known only while it runs, so the state machine asks for these limits.
  void limit_evaluations(kv::Options& options);

  ClientPause pause;
  BusyScripts busy;
  KeyLimit key_limit;
  Workers workers;
  OnceRoom once_room;
  WritePermits permits;

 private:
  struct Subject;

  template <Stage kStage, std::size_t... kIndex>
  [[gnu::always_inline]] bool is_any_active(const Command* command, const Pending* pending,
                                            std::index_sequence<kIndex...> /*all*/) const {
    // Unless it is forced to be a constant, GCC reads the table and runs the switch each time.
    return (is_active(std::integral_constant<WriteLimit, limits_at(kStage)[kIndex]>::value, command,
                      pending) ||
            ...);
  }
  [[gnu::always_inline]] bool is_active(WriteLimit limit, const Command* command,
                                        const Pending* pending) const {
    switch (limit) {
      case WriteLimit::kPause:
        return pause.may_hold();
      case WriteLimit::kBusyScript:
        return busy.is_on();
      case WriteLimit::kKeyEviction:
      case WriteLimit::kKeyLimit:
        return key_limit.is_reached();
      case WriteLimit::kOutboxes:
        return deps_.sessions.is_throttled();
      case WriteLimit::kJournal:
        return deps_.leaderless.coordinator.throttles();
      case WriteLimit::kMaxmemory:
        return deps_.eviction.limit.is_reached();
      case WriteLimit::kOversized:
        return command != nullptr && deps_.eviction.limit.may_be_oversized(*command);
      case WriteLimit::kOnceRoom:
        return command != nullptr && OnceRoom::applies_to(command->op);
      case WriteLimit::kDisk:
        return deps_.disk.is_restricted();
      case WriteLimit::kPermits:
        break;
    }
    return pending != nullptr && permits.is_large(*pending);
  }
  // For a limit that is active.
  Verdict ask(WriteLimit limit, const Candidate& candidate, const Subject& subject);
  bool fits_disk(const Candidate& candidate) const;
  Verdict ask_maxmemory(const Candidate& candidate, const Subject& subject);

  Deps deps_;
};

}  // namespace kvorum::node
