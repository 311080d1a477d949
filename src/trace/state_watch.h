// Finds what one event-loop iteration has changed in a node: roles, values and conflicts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/keyspaces/partitions.h"
#include "node/node.h"
#include "trace/event.h"

namespace kvorum::raft {
enum class Role : std::uint8_t;
}

namespace kvorum::trace {

// The values of a partition are followed while it has at most this many keys.
inline constexpr std::size_t kMaxWatchedKeys = 64;

class StateWatch {
 public:
  explicit StateWatch(const Keyspace& keyspace)
      : partitions_(partitions_of(keyspace)), merges_(keyspace.conflict == Conflict::kMerge) {}

  // Appends events without node and time. The first call reports the whole state.
  void append_changes(const node::Node& node, std::vector<Event>& out);

 private:
  using States = std::map<std::string, KeyState>;

  struct Known {
    raft::Role role = {};  // follower
    Term term;
    std::uint64_t digest = 0;
    States states;
  };

  static void append_role(PartitionId id, const raft::Raft& group, Known& known,
                          std::vector<Event>& out);
  static void append_values(PartitionId id, States states, Index applied, Known& known,
                            std::vector<Event>& out);
  void append_conflicts(const dynamo::Core& core, std::vector<Event>& out);

  PartitionRange partitions_;
  bool merges_;
  std::map<PartitionId, Known> known_;
  std::optional<std::uint64_t> conflicts_;  // counted by the node at the last call
};

}  // namespace kvorum::trace
