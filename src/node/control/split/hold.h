// Holds the commands of a keyspace from the phase `hold` until its children have leaders
// (docs/internals/splits.md). The hold only avoids errors. Safety never depends on it.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "commands/prefixes.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/session/command_gate.h"
#include "node/control/placement/module.h"
#include "node/control/split/parent_requests.h"
#include "node/features/admission/client_pause.h"
#include "node/features/eviction/evictor.h"

namespace kvorum::node {

class SplitHold {
 public:
  // Without a leader of group 0, nobody can end the phase.
  static constexpr Duration kLeaderlessTimeout = 2s;

  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    const Metadata& metadata;
    Partitions& partitions;
    const GroupDirectory& groups;
    ClientPause& pause;
    Evictor& evictor;
    Waiters& waiters;
    ForwardingModule& forwarding;
    PlacementModule& placement;
  };

  explicit SplitHold(const Deps& deps);
  SplitHold(const SplitHold&) = delete;  // its callbacks refer to it

  // After the keyspace table has changed, and before any partition is opened or closed.
  void on_metadata();
  // In every round, after the partitions have been opened.
  void drain() {
    if (is_active_) [[unlikely]] {
      advance();
    }
  }
  // For a keyspace whose split holds_commands(): whether this node holds its new commands, and has
  // finished all writes that it had started. Queued writes are held too, because the request ahead
  // of them may be blocked for any time. A read that the switch could not repeat counts as a write.
  bool has_finished_writes(const Keyspace& keyspace) const;

 private:
  struct Opening {
    Instant deadline;     // a child without a majority must not stop the others
    std::size_t led = 0;  // children that this node leads
  };

  void advance();
  // Also has this node report the children that it leads.
  bool awaits_leaders(const Keyspace& keyspace, Opening& opening);
  void begin(const Keyspace& keyspace);
  void end(KeyspaceId id);
  bool holds(PartitionId id) const;
  // The request that holds an arriving command, or null if it may proceed.
  RequestPtr admit(const Session& session, const Invocation& call);
  // Whether the command uses that keyspace, although its connection may have selected another.
  bool spans(const Session& session, const CommandSpec& row, KeyspaceId id) const;
  bool is_write_to(KeyspaceId id, const Session& session, const Pending& pending) const;
  // Keeps the queued writes and forwarded reads, and the requests that need a new route, from
  // starting. Such a read could overtake a divided one. Returns the connections that have any.
  std::vector<ConnId> hold_queued(KeyspaceId id);

  Deps deps_;
  ParentRequests parents_;
  CommandGate gate_;
  std::map<KeyspaceId, std::vector<ConnId>> holds_;  // with the result of hold_queued()
  std::map<KeyspaceId, Opening> openings_;           // after the switch
  std::optional<Instant> leaderless_since_;
  Timer timeout_{deps_.runtime.timers()};
  bool is_active_ = false;
};

}  // namespace kvorum::node
