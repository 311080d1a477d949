// Whether the leader of a group should move, and where to (docs/internals/leaders.md). One pure
// function weighs all reasons, so that no two of them move a leader back and forth.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace kvorum::node {

// LeaderBalancer::choose_successor(), for the parts that are built before the balancer.
using SuccessorChoice = std::function<NodeId(PartitionId, const std::vector<NodeId>&)>;

using MemberBits = std::uint64_t;  // a set, with one bit for each member

constexpr bool has_all(MemberBits set, MemberBits subset) { return (set & subset) == subset; }

// For which reasons a voter may receive a leader. Each value includes those before it.
enum class Eligibility : std::uint8_t { kNone, kForLink, kForCount, kForPreference };

struct LeaderCandidate {
  NodeId node;
  std::optional<std::size_t> zone = {};   // its position in leaders=
  std::optional<Duration> distance = {};  // the round trip to a majority of the voters
  MemberBits links = 0;                   // the replicas that it reaches both ways, and itself
  std::size_t led = 0;                    // of the groups that are balanced together
  Eligibility eligibility = Eligibility::kNone;
};

struct LeaderSituation {
  NodeId leader;
  std::vector<LeaderCandidate> voters;
  MemberBits stranded =
      0;  // running replicas that have had no connection to the leader for a while
  bool is_pinned = false;
  bool balances_counts = false;
  bool has_blocked_disk = false;  // the leader's, or it is full
};

struct LeaderMove {
  enum class Reason : std::uint8_t { kDisk, kLink, kZone, kDistance, kCount };  // by priority

  NodeId target;
  Reason reason;

  friend bool operator==(const LeaderMove&, const LeaderMove&) = default;
};

std::optional<LeaderMove> choose_leader(const LeaderSituation& group);
// Whether the former leader must have been replaced because of a fault or of its distance.
bool was_displaced(const LeaderSituation& group, NodeId former);

// How long a node receives no leader after a fault. The wait doubles with each repetition.
class LeaderBackoff {
 public:
  // Longer than a node takes to stop after it has given up its groups.
  static constexpr Duration kCountWait = 5s;
  static constexpr Duration kPreferenceWait = 30s;
  static constexpr Duration kMaxWait = 900s;
  static constexpr Duration kResetAfter = 3600s;

  void on_fault(Instant now);
  Eligibility eligibility(Instant now) const;

 private:
  std::int64_t factor_ = 0;
  Instant fault_at_;
};

}  // namespace kvorum::node
