// The replicas that have coordinated writes of one partition. An actor is first active, then gone
// (it coordinates no more), and then closed (all of its surviving writes are here). See core.h.
#pragma once

#include <optional>
#include <vector>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

struct GoneActor {
  ReplicaId replica;
  bool closed = false;  // by the stable cut
  friend bool operator==(const GoneActor&, const GoneActor&) = default;
};

// Invariants:
//  - The actors are sorted and distinct, and there are at most kActors. A full list may lack some.
//  - An actor that is gone never becomes active again.
//  - While gone() differs from counted(), the partition is on Schedule::actors_changed.
class Actors {
 public:
  explicit Actors(Partition& partition) : partition_(&partition) {}

  // Adds the replicas that a record's context, or another replica's progress, names.
  void note(const Context& context);
  // Marks this node's earlier incarnations and fenced replicas as gone.
  void mark_gone();
  // Marks the other incarnations of that node as gone, if they were noted before `before`. One that
  // was noted later may be the next incarnation, whose records can arrive before its handshake.
  void mark_replaced(ReplicaId present, Instant before);
  void close_gone();
  void remove_former_owners();
  void clear() { actors_.clear(); }

  // False while the last writes of some replica may still be anywhere.
  bool are_settled() const;
  std::vector<GoneActor> gone() const;
  Context open() const;  // those that are not closed, each with the counter 1
  // The result of gone() that Partitions has counted.
  const std::vector<GoneActor>& counted() const { return counted_; }
  void recount() { counted_ = gone(); }

 private:
  struct Actor {
    ReplicaId replica;
    Instant noted;
    std::optional<Instant> gone;  // since when this node knows it
  };

  void set_gone(Actor& actor);
  bool is_closed(const Actor& actor) const;

  Partition* partition_;
  std::vector<Actor> actors_;
  std::vector<GoneActor> counted_;
};

}  // namespace kvorum::dynamo
