// Checks the level and the source in a receipt against the history of the policies. It shares no
// code with the node's choice of a level.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/loads/policy/policy_history.h"

namespace kvorum::sim {

struct LevelChoice {
  std::string level;  // empty: the default of the keyspace or the cluster
  std::string source;
};

// A request that was served, and its receipt.
struct PolicyRequest {
  bool leaderless = false;
  bool write = false;
  bool as_user = false;              // kPolicyUser, and not `default`
  std::vector<std::string> keys;     // only one in the leaderless keyspace
  std::optional<LevelChoice> named;  // with KV.AT or KV.LEVEL
  Period period;
  std::string asked;
  std::string met;
  std::string source;

  // The W of a leaderless write or the R of a read, as far as `met` shows it.
  int count() const;
};

std::string describe(const PolicyRequest& request);

// Whether the rules of precedence lead to the receipt's level and source, from policies that a node
// may still have.
bool follows_precedence(const PolicyHistory& history, const PolicyRequest& request);
// Whether the level is at least the weakest one that the confirmed changes allow. `replicas` is N,
// for the leaderless keyspace.
bool is_strong_enough(const PolicyHistory& history, const PolicyRequest& request, int replicas);
// Whether `met` is at least what was asked.
bool meets_asked(const PolicyRequest& request, int replicas);

}  // namespace kvorum::sim
