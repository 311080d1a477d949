// Each node registers its leaderless replica in group 0. A replica whose link has been down for too
// long is fenced: the stable cut no longer waits for it (dynamo/core.h), and nobody listens to it
// until it has dropped its data and registered as a new replica.
//
// A node that has not heard from the leader of group 0 for nearly as long may have been fenced
// without knowing. It is in doubt, and serves no leaderless request until group 0 has confirmed
// its registration.
#pragma once

#include <optional>
#include <utility>

#include "node/base/cluster/clock.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/registration.h"
#include "node/base/runtime.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {

class Fencing {
 public:
  struct Deps {
    Runtime& runtime;
    Membership& membership;
    const Metadata& metadata;
    MetadataGroup& meta;
    ClusterClock& clock;
    Registration& registration;
    Leaderless& leaderless;
  };

  explicit Fencing(const Deps& deps) : deps_(deps) {}

  // Starts in doubt if the node was down for too long.
  void on_start();
  // The leader goes by its links and this node by its clock; an eighth of the timeout covers the
  // difference.
  void tick();
  bool in_doubt() const { return checked_.has_value(); }
  // The error for a request while in doubt.
  Result<void> check_doubt() const;

  bool is_registered() const;
  // An earlier fence makes the compare-and-set fail: the data on disk may be the fenced replica's.
  void register_replica();
  // Passes group 0's table to the replica. A fenced one keeps its partitions until it starts over.
  void adopt_table();
  // Adopts the registrations and fences that group 0 has applied.
  void refresh();
  // The leader of group 0 counts only the silence that it observed during its own term.
  void fence_silent();
  // The fenced replica whose writes must be saved before it starts over; 0: none.
  Incarnation unsaved_replica() const { return unsaved_; }
  void on_saved();

 private:
  void on_leader_heard();
  void begin_doubt();
  // The replica that group 0 has fenced, if this node still has its data; 0: none.
  Incarnation fenced_replica() const;
  void on_fenced(Incarnation fenced);
  void start_over(Incarnation fenced);

  Deps deps_;
  Incarnation unsaved_;
  Instant heard_;                  // from the leader of group 0
  bool preceded_ = false;          // this node had registered another replica before
  std::optional<WallMs> checked_;  // while in doubt: marks the registration that will end it
  std::pair<Term, Instant> led_;   // since when this node has led group 0 in that term
};

}  // namespace kvorum::node
