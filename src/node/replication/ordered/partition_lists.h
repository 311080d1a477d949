// What partitions maintain together, so that no event-loop iteration has to visit all of them.
#pragma once

#include "base/ready_list.h"
#include "node/base/resources/memory_plan.h"

namespace kvorum::node {

class Partition;

struct PartitionLists {
  // Have had an input, or have work in progress. The state of all others is unchanged.
  ReadyList<Partition> ready;
  // Have been ready since they last had no value that could leave memory.
  ReadyList<Partition> evictable;
  // Partition::memory_bytes(), as of when each one last left `ready`.
  SharedTotal memory;
};

}  // namespace kvorum::node
