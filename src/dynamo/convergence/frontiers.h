// This replica's write frontier (frontier.h), and the newest known one of each other replica.
#pragma once

#include <boost/container/flat_map.hpp>
#include <cstdint>
#include <vector>

#include "dynamo/convergence/frontier.h"
#include "dynamo/core.h"
#include "dynamo/records/clock.h"
#include "dynamo/requests/unconfirmed.h"

namespace kvorum::dynamo {

class Frontiers {
 public:
  Frontiers(const Options& options, Clock& clock);

  void on_write(const PartitionConfig& config, std::uint64_t counter) {
    own_.add({config.id, config.generation, counter});
  }
  const Frontier& own();
  std::uint64_t last_write(const PartitionConfig& config) const {
    return own_.last_write(config.id, config.generation);
  }
  Unconfirmed& unconfirmed() { return unconfirmed_; }

  void load(const StoredFrontier& stored);
  void learn(const Frontier& frontier);
  // Null if none is known.
  const Frontier* find(ReplicaId origin) const;
  // Raises the entries of the partition's owners as far as their frontiers allow.
  void extend(const PartitionConfig& config, Context& cover) const;
  // Appends what the disk lacks.
  void take_changed(std::vector<StoredFrontier>& out);

 private:
  struct Known {
    StoredFrontier stored;
    bool changed = false;
  };

  const Clock& clock_;
  Frontier own_;
  Unconfirmed unconfirmed_;
  boost::container::flat_map<ReplicaId, Known> known_;
  std::uint64_t next_sequence_ = 0;
};

// Raises the origin's entry as far as its frontier allows.
void extend_cover(const Frontier& frontier, const PartitionConfig& config, Context& cover);

}  // namespace kvorum::dynamo
