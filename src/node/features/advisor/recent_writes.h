// Finds out whether a key of an ordered partition was written about a second ago or later. Old
// versions have no time, so the partition's last version is noted once a second.
#pragma once

#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "model/entry.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class RecentWrites {
 public:
  static constexpr Duration kWindow = 1s;

  void tick(const Partitions& partitions, Instant now);
  // It compares with the note whose age is nearest to kWindow.
  bool contains(PartitionId partition, Version version, Instant now) const;
  // Whether the version is certainly older than kWindow.
  bool is_older(PartitionId partition, Version version) const;

 private:
  struct Note {
    Instant at;
    std::map<PartitionId, Version> last;
  };

  Note latest_;
  Note previous_;
};

}  // namespace kvorum::node
