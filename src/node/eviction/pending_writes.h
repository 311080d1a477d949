// Estimates what this node's writes in flight will store. The estimates are upper limits: one that
// is too high makes later writes wait for the real size, and never makes them fail.
#pragma once

#include <cstdint>
#include <memory>

#include "kv/storage/table.h"
#include "model/command.h"
#include "node/ordered/partitions.h"

namespace kvorum::node {

class PendingWrites {
 public:
  PendingWrites();

  std::uint64_t bytes() const;
  // Counts the write until the result is destroyed and its partition has been measured again.
  // `partition_bytes` stands in for the size of any key while the partition is locked.
  std::shared_ptr<const void> add(const Command& command, const Partition& partition,
                                  std::uint64_t partition_bytes);
  // All partitions that are not locked have just been measured.
  void on_measured(const Partitions& partitions);

 private:
  struct Totals;
  class Write;
  class Estimator;

  std::shared_ptr<Totals> totals_;  // requests can outlive this object
  kv::Table no_keys_;               // stands in for a locked partition
};

}  // namespace kvorum::node
