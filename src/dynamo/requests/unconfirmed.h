// This replica's writes that need another replica's acknowledgement, and have none yet.
//
// If a crash destroys such a write, no client has been told of it, so no session has to fail. The
// frontier lists these writes as tails (frontier.h). A reader that sees one gets a counter in its
// token that lies beyond all frontiers that have listed it.
#pragma once

#include <boost/container/flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "dynamo/convergence/frontier.h"
#include "dynamo/records/clock.h"

namespace kvorum::dynamo {

class Unconfirmed {
 public:
  explicit Unconfirmed(Clock& clock) : clock_(clock) {}

  // In the order of the counters. `tail` begins after the previous write in the partition.
  void add(std::uint64_t counter, const Frontier::Tail& tail);
  // A write on which a client may depend although no other replica has it.
  void require(PartitionId partition, std::uint64_t counter) {
    if (open_ > 0) {
      raise_required(partition, counter);
    }
  }
  void confirm(std::uint64_t counter);
  void confirm_up_to(PartitionId partition, std::uint64_t counter);
  // The frontier of a clean shutdown had tails, and their writes are no longer known.
  void assume_earlier() { earlier_ = clock_.earlier(); }

  bool may_expose() const { return open_ > 0 || earlier_ != 0; }
  // A reader sees a record whose last write by this replica has this counter. Returns the counter
  // that its token needs, or 0.
  std::uint64_t expose(std::uint64_t counter);

  // No counter may be issued after the final flush, so it takes the one for later readers now.
  void expose_all();
  // Whether expose() has issued a counter since the last call. No peer's frontier reaches it yet.
  bool take_exposed() { return std::exchange(has_exposed_, false); }

  void list_tails(std::vector<Frontier::Tail>& tails) const;

 private:
  struct Pending {
    std::uint64_t counter = 0;
    Frontier::Tail tail;
    std::uint64_t exposed_at = 0;
    bool is_confirmed = false;
  };

  Pending* find(std::uint64_t counter);
  void raise_required(PartitionId partition, std::uint64_t counter);
  void compact();

  Clock& clock_;
  std::vector<Pending> writes_;  // ascending by counter
  std::size_t open_ = 0;         // those that are not confirmed
  boost::container::flat_map<PartitionId, std::uint64_t> required_;
  std::uint64_t earlier_ = 0;
  std::uint64_t earlier_exposed_at_ = 0;
  bool has_exposed_ = false;
};

}  // namespace kvorum::dynamo
