// How far one replica has come in a reconciliation. reconcile.cc explains the rules.
#pragma once

#include <cstdint>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

struct Pair;

// Invariant: a reconciliation counts as stored only after the sync of all records that it pulled.
class ReconcileProgress {
 public:
  explicit ReconcileProgress(Partition& partition) : partition_(&partition) {}

  // The id of the last completed reconciliation.
  std::uint64_t completed() const { return completed_; }
  std::uint64_t completed_on_disk() const { return completed_on_disk_; }
  bool owes_round(NodeId node, const Pair& pair) const;

  void update();
  void on_stored(std::uint64_t id) { completed_on_disk_ = id; }

 private:
  Partition* partition_;
  std::uint64_t completed_ = 0;
  std::uint64_t completed_on_disk_ = 0;
};

}  // namespace kvorum::dynamo
