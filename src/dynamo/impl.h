// The parts of the core, and what joins them: messages, acknowledgements and turns go to those whom
// they are about. Each part owns its state, and says in its header what it is for.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "dynamo/convergence/hints.h"
#include "dynamo/convergence/rounds.h"
#include "dynamo/core.h"
#include "dynamo/merge/gaps.h"
#include "dynamo/merge/queries.h"
#include "dynamo/partitions.h"
#include "dynamo/requests/reads.h"
#include "dynamo/requests/writes.h"

namespace kvorum::dynamo {

class Core::Impl {
 public:
  Impl(const Options& options, const Bounds& bounds, Now now);

  Impl& at(Now now) {
    const bool went_back = now.wall < self.now.wall;
    self.now = now;
    if (went_back) {
      self.clock.rewind();
    }
    return *this;
  }
  void configure(const PartitionConfig& config);
  void remove(PartitionId id);
  bool load_row(PartitionId id, ByteView key, ByteView value, bool on_disk, bool cold);
  bool load_cut(const CutWrite& cut);
  void attend(bool ever);
  void peer(NodeId node, bool up, Incarnation incarnation);
  void take(const Message& message);
  void persisted(std::uint64_t ticket);
  void expire();
  void drain(Output& out);
  // cold.cc
  std::vector<Missing> take_missing(const AdmitFetch& admit);
  bool restore(const Missing& missing, const std::vector<std::optional<Bytes>>& rows);

  Self self;
  Partitions partitions{self};
  Hints hints{self, partitions};
  Rounds rounds{self, partitions};
  Writes writes{self, partitions, hints, reads};
  Reads reads{self, partitions, writes, queries};
  Queries queries{self, partitions, reads};
  Gaps gaps{self, partitions};

 private:
  void learn_frontiers(const Message& message);
  void begin_replica(Partition& partition, bool is_gained, bool was_mine) const;
  void on_move(Partition& partition, const Owners& before);
  void take_in(Partition& partition, const Message& message);
  void on_rows(Partition& partition, const Message& message);
  void on_rows_done(const Message& message);
  void on_read(Partition& partition, const Message& message);
  void on_prints(Partition& partition, const Message& message);
  void on_prints_done(Partition& partition, const Message& message);
  void ack(std::uint64_t request, NodeId node);
  void send_queued();
  void resume(Partition& partition, const Fetch& waiting);  // cold.cc

  bool attends_ = false;  // Core::attend()
  Row received_;          // scratch: another replica's row
};

}  // namespace kvorum::dynamo
