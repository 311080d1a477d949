// The size at which the workers' reserve of a maxmemory begins. That is the limit, unless the data
// is larger for a reason that a pause of the workers cannot remove.
//
// Invariants: the mark exceeds the usage only while the write that has raised it may be in flight.
// raise() adds at most one limit to the size that was found when the limit began to apply.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "node/features/eviction/size_confirmation.h"

namespace kvorum::node {

class ReserveMark {
 public:
  explicit ReserveMark(const SizeConfirmation::Deps& deps) : deps_(deps) {}

  std::uint64_t bytes() const { return std::max(limit_, mark_); }
  // The most that raise() can add.
  std::uint64_t room() const;
  void raise(std::uint64_t growth);
  // Returns whether the mark of another node is higher.
  bool adopt(std::uint64_t mark);
  // Whether it has risen since the last call, other than by adopt().
  bool take_rise() { return std::exchange(has_risen_, false); }
  // After each measurement.
  void update(const MemoryPool& pool);

 private:
  void count_found_data(const MemoryPool& pool);
  bool is_current(PartitionId id) const;

  SizeConfirmation::Deps deps_;
  std::uint64_t limit_ = 0;
  std::size_t partitions_ = 0;
  std::uint64_t usage_ = 0;
  std::uint64_t found_ = 0;
  // The partitions whose sizes are still being loaded, with what `found_` has of each.
  std::map<PartitionId, std::uint64_t> loading_;
  std::uint64_t mark_ = 0;
  Instant in_flight_until_;
  bool has_risen_ = false;
};

}  // namespace kvorum::node
