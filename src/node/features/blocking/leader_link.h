// Keeps a partition's leader informed of this node's waiters. After a leader change or a lost
// update it starts a new epoch and registers all of them again, with their ages.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "base/ids.h"
#include "node/features/blocking/messages.h"

namespace kvorum::node {

class LeaderLink {
 public:
  // `epoch` is random, so that messages of an earlier link do not match.
  explicit LeaderLink(std::uint64_t epoch) : epoch_(epoch) {}

  // Adding a waiter again gives up its grant and keeps its position.
  void add(WaiterId id, const Demand& demand, Instant arrived, Instant now);
  void remove(WaiterId id);
  // Returns whether the notice's grants are for this link.
  bool on_notice(const WaitNotice& notice, Instant now);
  // The updates to send now. `leader` is 0 if there is none.
  std::vector<WaitUpdate> take_updates(NodeId leader, Term term, Instant now);

  // Elements that the leader has recently reserved for waiters.
  std::size_t reserved(const WaitSource& source) const;
  // The last sign of a leader, or the arrival of the first waiter.
  Instant heard() const { return heard_; }
  std::vector<WaiterId> waiters() const;
  bool has_waiters() const { return !waiters_.empty(); }
  bool is_idle() const { return waiters_.empty() && reserved_.empty(); }
  Instant heartbeat_at() const { return is_idle() ? Instant::max() : heartbeat_at_; }

 private:
  static constexpr std::size_t kMaxReservedSources = 16384;

  struct Registered {
    Demand demand;
    Instant arrived;
  };
  struct Reservation {
    std::size_t count = 0;
    Instant at;
  };

  void restart();

  std::uint64_t epoch_;
  std::uint64_t sequence_ = 0;
  NodeId leader_;
  Term term_;
  std::map<WaiterId, Registered> waiters_;
  std::set<WaiterId> added_;  // since the last update
  std::vector<WaiterId> removed_;
  std::map<WaitSource, Reservation> reserved_;
  Instant heard_;
  Instant heartbeat_at_;
};

}  // namespace kvorum::node
