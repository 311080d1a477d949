// What the staleness meter needs to know about this node's replicas.
#pragma once

#include <optional>

#include "model/dot.h"
#include "node/reporting/staleness/probe.h"

namespace kvorum::node {

class WritePositions {
 public:
  virtual ~WritePositions() = default;

  // The incarnation under which this node coordinates leaderless writes.
  virtual Incarnation replica() const = 0;
  // Empty unless this node is a source of the partition's writes: its leader, or a coordinator.
  virtual std::optional<WriteMark> newest(PartitionId partition) const = 0;
  // Whether a local read sees every write up to the mark.
  virtual bool is_visible(const WriteMark& mark, ReplicaId source) const = 0;
  // Whether a request from another node would be delayed or refused by this node's replica.
  virtual bool is_unready(PartitionId partition) const = 0;
};

}  // namespace kvorum::node
