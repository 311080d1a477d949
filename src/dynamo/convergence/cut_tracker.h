// One replica's part in computing the stable cut of a partition (core.h): which writes it has,
// which of those it has reported to the other replicas, and what they have reported.
#pragma once

#include <boost/smart_ptr/local_shared_ptr.hpp>

#include "dynamo/convergence/stable_cut.h"
#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

// Invariants:
//  - Other replicas learn only stored(), so a crash takes back nothing that they rely on.
//  - stored() covers cut().
//  - After load(), known(), stored() and cut() only grow.
//  - While a replica's known() is ahead of stored(), the partition is on Schedule::known_changed.
class CutTracker {
 public:
  explicit CutTracker(Partition& partition) : partition_(&partition) {}

  // The writes that this replica has seen without a gap.
  const Context& known() const { return known_; }
  const Context& stored() const { return stored_; }  // the part of known() that is synced to disk
  const Context& cut() const { return stable_.cut(); }
  const Context& limit() const { return stable_.limit(); }
  // A copy of cut() that reads share until it changes.
  const boost::local_shared_ptr<const Context>& shared_cut();
  bool names_former_writer(const Context& context) const;

  void load(const CutWrite& saved);
  void add_known(const Dot& dot);
  void add_known(const Context& context);
  // After a finished round, with what the other replica knew when it began.
  void learn(const Context& theirs);
  // Schedules a write of known(). All partitions share that write, because it needs a sync.
  void store_known();
  void on_stored(const Context& known);

  // Takes another replica's progress from a message of anti-entropy.
  void hear(const Message& message);
  void forget(NodeId restarted) { stable_.forget(restarted); }
  void remove_former_owners();
  void advance();

  // In a causal keyspace: what the writers of the dropped tombstones had seen (causal.cc).
  const Context& dropped() const { return dropped_; }
  void on_dropped(const Context& context) { dropped_.merge(context); }
  // Tombstones below that cut may have been dropped without this replica seeing them.
  void assume_dropped(const Context& cut);

 private:
  Partition* partition_;
  Context known_;
  Context stored_;
  StableCut stable_;
  Context dropped_;
  boost::local_shared_ptr<const Context> shared_cut_;
};

}  // namespace kvorum::dynamo
