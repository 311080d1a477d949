// Which partitions have work, so that no event-loop iteration has to visit all of them. A partition
// adds itself when it gets work, and leaves a list at the first visit that finds none.
#pragma once

#include <set>
#include <utility>

#include "base/ids.h"
#include "base/ready_list.h"
#include "base/time.h"

namespace kvorum::dynamo {

struct Partition;
using PartitionList = ReadyList<Partition>;

struct Schedule {
  Instant next_scan() const { return scans.empty() ? Instant::max() : scans.begin()->first; }

  PartitionList sending;                            // messages are queued
  PartitionList unwritten;                          // records or the cut must be written
  PartitionList known_changed;                      // `known` may be ahead of the disk
  PartitionList actors_changed;                     // a replica may have gone, or been closed
  PartitionList fetching;                           // values are needed from the disk
  PartitionList evictable;                          // values may be able to leave memory
  std::set<std::pair<Instant, PartitionId>> scans;  // each GarbageScan::due_at() that is set
};

// One partition's entries in those lists.
struct ScheduleEntries {
  ScheduleEntries(Schedule& schedule, Partition& partition)
      : sending(schedule.sending, partition),
        unwritten(schedule.unwritten, partition),
        known_changed(schedule.known_changed, partition),
        actors_changed(schedule.actors_changed, partition),
        fetching(schedule.fetching, partition),
        evictable(schedule.evictable, partition) {}

  PartitionList::Entry sending;
  PartitionList::Entry unwritten;
  PartitionList::Entry known_changed;
  PartitionList::Entry actors_changed;
  PartitionList::Entry fetching;
  PartitionList::Entry evictable;
};

}  // namespace kvorum::dynamo
