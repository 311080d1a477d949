// Estimates what this node's writes in flight will store. The estimates are upper limits: one that
// is too high makes later writes wait for the real size, and never makes them fail.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "kv/storage/table.h"
#include "model/command.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class PendingWrites {
 public:
  PendingWrites();
  // For another pool. It has its own total, and shares the large tables.
  PendingWrites sibling() const;

  // For a command that stores only its arguments, of which the first is its key.
  static std::uint64_t most_stored_by(std::span<const ByteView> args);
  // The same without a new key.
  static std::uint64_t element_bytes(std::span<const ByteView> args);

  std::uint64_t bytes() const;
  // Counts the write until the result is destroyed and its partition has been measured again.
  // `partition_bytes` stands in for the size of any key while the partition is locked.
  std::shared_ptr<const void> add(const Command& command, const Partition& partition,
                                  std::uint64_t partition_bytes);
  // All partitions that are not locked have just been measured.
  void on_measured(const Partitions& partitions);

 private:
  struct Tables;
  struct Totals;
  class Write;
  class Estimator;

  explicit PendingWrites(std::shared_ptr<Tables> tables);

  std::shared_ptr<Totals> totals_;  // requests can outlive this object
};

}  // namespace kvorum::node
