// The followers that may have a lease (raft/follower_lease.h), as their leader sees them. No entry
// is committed or offered before all of them have it.
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "base/time.h"
#include "raft/follower_lease.h"
#include "raft/lease.h"
#include "raft/log.h"
#include "raft/message.h"

namespace kvorum::raft {

// It is separate from the leader's peers, because a member that is removed keeps its lease.
//
// Invariants:
// - At a leader, it lists every other node with a valid lease, whichever leader granted that.
// - It is empty at all other nodes.
// - A node is listed once, and the list is ordered by the end of the wait.
class Leaseholders {
 public:
  // From the arrival of a granted question, or from the election.
  static constexpr Duration kWait = 1s;
  // A replica that lacks an older entry gets no lease, so a stalled one stops delaying writes.
  static constexpr Duration kMaxLag = 500ms;
  // A follower that delays a commit by kMaxLag gets no lease for kSuspension, unless that is its
  // first lapse in kLapseMemory. Withholding a lease is always safe.
  static constexpr Duration kSuspension = 30s;
  static constexpr Duration kLapseMemory = 2 * kSuspension;

  static_assert(FollowerLease::kDuration * (100 + kMaxDriftPercent) <
                    kWait * (100 - kMaxDriftPercent),
                "a lease on the slowest clock ends before the wait on the fastest");

  // Whether a follower that has acknowledged `match` is recent enough for a lease.
  static bool keeps_up(Index match, const Log& log, WallMs log_time);

  // `configs` are those of the log, from the last committed one on.
  void on_elected(std::span<const std::pair<Index, Config>> configs, NodeId self, Instant now);
  void on_stepped_down() { *this = {}; }
  void add(NodeId node, Instant now);
  // Returns whether a wait has ended.
  bool expire(Instant now);
  Instant deadline() const { return holders_.empty() ? Instant::max() : holders_.front().until; }

  // The commit of the entry behind `match` now waits for this leaseholder. 0: none waits.
  void set_awaited(NodeId node, Index match, Instant now);
  bool is_suspended(NodeId node, Instant now) const;

  // 0 if no leaseholder meets the condition.
  template <class Condition>
  NodeId find(const Condition& condition) const {
    const auto found = std::ranges::find_if(holders_, condition, &Holder::node);
    return found != holders_.end() ? found->node : NodeId();
  }
  // Lowers the index to what all of them have. match_of(node) is 0 for a removed one.
  template <class MatchOf>
  Index limit(Index index, const MatchOf& match_of) const {
    for (const auto& holder : holders_) {
      index = std::min(index, match_of(holder.node));
    }
    return index;
  }

 private:
  struct Holder {
    NodeId node;
    Instant until;
  };

  struct Awaited {
    NodeId node;
    Index match;
    Instant since;
  };
  struct Lapse {
    Instant at = Instant::min();
    bool is_repeated = false;
  };

  std::vector<Holder> holders_;
  Awaited awaited_;
  std::map<NodeId, Lapse> last_lapses_;
};

}  // namespace kvorum::raft
