// What a recovery from a lost majority may have lost.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "model/history.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::sim {

// A node replies from the entries that it has applied, and a recovery keeps those of the survivors.
// So only the replies from lost disks are in doubt, from when the first lost entry was committed.
struct Loss {
  // Until when each node had a disk that is lost. A survivor's may have been replaced earlier.
  std::map<NodeId, Instant> disks;
  Instant at = Instant::max();     // when the majority was destroyed
  Instant since = Instant::max();  // the maximum if no committed entry was lost
  // The same for each placed partition, which `since` omits. A survivor may have deleted the
  // replica that it replied from, so the replies of all nodes are in doubt until the recovery.
  std::map<PartitionId, Instant> placed_since = {};
  Instant recovered_at = {};
  bool of_table = false;  // the survivors lack a change of the keyspace table that was applied

  bool affects_placed(const Keyspace& keyspace) const;

  // The key's partition, or the ancestor of it that has lost entries. 0: no such keyspace.
  PartitionId partition_of(const KeyspaceTable& table, ByteView keyspace, ByteView key) const;

  // Returns the partition of a record.
  using Locate = std::function<PartitionId(const HistoryRecord&)>;

  // Removes the reads that are in doubt, and gives such writes an unknown outcome.
  std::vector<HistoryRecord> weaken(std::vector<HistoryRecord> history,
                                    const Locate& locate = nullptr) const;
};

}  // namespace kvorum::sim
