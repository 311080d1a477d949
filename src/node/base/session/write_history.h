// How far a connection's writes reach in each partition, for WAIT.
#pragma once

#include <algorithm>
#include <boost/container/flat_map.hpp>
#include <cstddef>
#include <cstdint>

#include "base/ids.h"
#include "model/dot.h"

namespace kvorum::node {

class WriteHistory {
 public:
  // A sequence of writes that a replica receives in order.
  struct Source {
    PartitionId partition;
    ReplicaId coordinator = {};  // none in an ordered partition, whose log is one sequence
    friend auto operator<=>(const Source&, const Source&) = default;
  };
  struct Progress {
    std::uint64_t position = 0;   // a log index, or the coordinator's counter
    std::size_t acks = SIZE_MAX;  // the fewest replicas that acknowledged one of these writes
  };
  using Sources = boost::container::flat_map<Source, Progress>;

  void add(const Source& source, const Progress& write) {
    const bool is_first = !sources_.empty() && sources_.begin()->first == source;
    auto& known = is_first ? sources_.begin()->second : sources_[source];
    known = {std::max(known.position, write.position), std::min(known.acks, write.acks)};
  }
  // `voters`: how many the partition has.
  void add_committed(PartitionId partition, Index index, std::size_t voters) {
    add({partition}, {index.value(), voters / 2 + 1});
  }
  const Sources& sources() const { return sources_; }

 private:
  Sources sources_;
};

}  // namespace kvorum::node
