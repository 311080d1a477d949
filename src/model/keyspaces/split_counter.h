// The hook through which routing and scripts report the commands that a planned split would affect.
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum {

// What happens to a command because of the partitions of its keys, from best to worst.
enum class Crossing : std::uint8_t {
  kNone,
  kDivided,  // it is atomic only within each partition
  kRefused,  // -CROSSSLOT
};

class SplitCounter {
 public:
  virtual ~SplitCounter() = default;
  // after_split() of the partition's keyspace, or null without a plan. It is valid until the
  // keyspace table changes.
  virtual const Keyspace* planned_layout(PartitionId parent) const = 0;
  virtual void count(PartitionId parent, Crossing crossing, const Command& command) = 0;
};

// Whether it is a SORT whose options can name a key outside the partition of the sorted one.
bool sorts_across(const Keyspace& layout, const Command& command);

}  // namespace kvorum
