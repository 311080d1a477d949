// Finds out whether this node still follows the logs, by a periodic ReadIndex round.
#pragma once

#include <cstdint>
#include <map>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

// Whether the last applied entry is complete. Other work than applying locks the keys too.
inline bool is_between_entries(const Partition& partition) {
  return !partition.is_locked() || !partition.applier().has_backlog();
}

class LagMonitor {
 public:
  static constexpr Duration kInterval = 500ms;

  // Starts a round if one is due. Returns how long the current round has been unconfirmed.
  Duration poll(Partition& partition, Instant now) {
    auto& round = rounds_[partition.id()];
    if (const auto replica = partition.outbox().client(); round.replica != replica) {
      round = {0, now, replica};
    }
    if (partition.read_index().confirmed() < round.number) {
      return now - round.started;
    }
    if (round.number == 0 || now - round.started >= kInterval) {
      round = {partition.read_index().request(ConnId(), now), now, round.replica};
    }
    return {};
  }

 private:
  struct Round {
    std::uint64_t number = 0;
    Instant started;
    ClientId replica;  // a reopened replica counts its rounds from 1 again
  };

  std::map<PartitionId, Round> rounds_;
};

}  // namespace kvorum::node
