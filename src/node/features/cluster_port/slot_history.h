// Which partitions this node has had in the slot map, and until when. A node covers the partitions
// that it owns, or as a listed replica those of its master.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

class SlotHistory {
 public:
  // Rises whenever this node's partitions or role change.
  using Revision = std::uint64_t;

  // `covered` is ascending.
  void record(std::vector<PartitionId> covered, bool is_master);

  Revision revision() const { return revision_; }
  bool covers(PartitionId id) const { return has_covered(id, revision_); }
  // In that revision or a later one.
  bool has_covered(PartitionId id, Revision since) const;
  bool has_owned(PartitionId id, Revision since) const;
  // Whether it no longer owns or covers a partition that it did in that time.
  bool has_lost_any(Revision since) const;

 private:
  struct Last {
    Revision covered = 0;
    Revision owned = 0;
  };

  Revision revision_ = 1;
  std::vector<PartitionId> covered_;
  bool is_master_ = false;
  std::map<PartitionId, Last> last_;
};

}  // namespace kvorum::node
