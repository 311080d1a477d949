// What the disk gets, and when.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;
class Partitions;
struct Self;

class Disk {
 public:
  struct Synced {  // what a partition has on disk after the batch
    PartitionId partition;
    Generation generation;
    Context known;
    std::uint64_t copied = 0;
    std::uint64_t reconciled = 0;
  };
  struct Batch {
    std::uint64_t ticket = 0;
    std::vector<std::uint64_t> requests;  // whose own copy it has
    std::optional<Bounds> bounds;
    std::vector<Synced> synced;
  };

  explicit Disk(Self& self);

  void write_now() { work_ = true; }  // in this turn
  void write_by(Instant at);
  // A value of this size has changed. Large ones do not wait for the end of the interval.
  void note_value(std::size_t bytes) {
    constexpr std::size_t kLargeValueBytes = 4096;
    if (bytes >= kLargeValueBytes) {
      add_large(bytes);
    }
  }
  void tell_known();  // what partitions know, soon: that is a sync
  void add_copy(std::uint64_t request) { copies_.push_back(request); }

  void drain(Partitions& partitions, Output& out);
  std::uint64_t last_ticket() const { return last_ticket_; }
  std::optional<Batch> take_done(std::uint64_t ticket);
  Instant wake_at() const { return std::min({write_at_, known_at_, resume_at_}); }

 private:
  void add_large(std::size_t bytes);
  void write(Partition& partition, Output& out, Batch& batch) const;
  void write_partitions(Partitions& partitions, Output& out, Batch& batch, bool due);

  Self& self_;
  std::vector<std::uint64_t> copies_;  // requests whose own row goes with the next batch
  std::deque<Batch> under_way_;
  std::uint64_t last_ticket_ = 0;
  Instant write_at_ = Instant::max();  // of the partitions that are not fsynced
  Instant known_at_ = Instant::max();  // when `known` of all partitions goes to the disk
  Instant known_written_;
  // Set while the partitions from `next_due_` on are overdue: they are written in ascending order.
  Instant resume_at_ = Instant::max();
  PartitionId next_due_;
  std::size_t large_bytes_ = 0;  // of the large values that have changed since all were due
  bool work_ = true;             // something must be written in this turn. At first: bounds
};

}  // namespace kvorum::dynamo
