// Which nodes a partition needs, and whether a set of nodes is enough. Status, can-stop, removals
// and readiness all count with these rules.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "model/levels/level.h"

namespace kvorum {
struct Keyspace;
struct MemberList;
}  // namespace kvorum

namespace kvorum::status {

using NodeIds = std::vector<NodeId>;
using NodePredicate = std::function<bool(NodeId)>;
using LinkPredicate = std::function<bool(NodeId, NodeId)>;

// A leader or a coordinator needs a link to each other node of its quorum. Returns the node that is
// linked with most of the others, followed by those.
NodeIds best_linked(const NodeIds& nodes, const LinkPredicate& are_linked);

// A partition needs some of these nodes.
struct QuorumRule {
  NodeIds members;
  std::size_t needed = 0;
  std::string purpose = {};  // such as "for w=2 r=2"; empty for a majority

  static QuorumRule majority_of(const NodeIds& voters) { return {voters, voters.size() / 2 + 1}; }

  // Whether enough members count. Without `are_linked`, all links are assumed to work.
  bool is_met(const NodePredicate& counts, const LinkPredicate& are_linked = {}) const;
};

// The default levels of the users who can access a keyspace.
using UserLevels = std::function<std::vector<Level>(const Keyspace&)>;

// For each partition of a leaderless keyspace, what the strongest stored level needs.
std::vector<std::vector<QuorumRule>> leaderless_quorums(const Keyspace& keyspace,
                                                        const MemberList& members,
                                                        const std::vector<Level>& user_levels);

}  // namespace kvorum::status
