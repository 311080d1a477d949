// Serves this node's blocked XREAD commands from the state right after the write that gives them an
// entry. A later read could miss it: the next command may delete or trim the stream.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "node/features/blocking/blocking_command.h"
#include "node/features/blocking/messages.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/ordered/reads/read_task.h"

namespace kvorum::node {

class StreamReaders final : public KeyObserver {
 public:
  // Readers with the same arguments share one read.
  using Served = std::pair<WaiterId, std::shared_ptr<ReadTask>>;

  explicit StreamReaders(Partitions& partitions) : partitions_(partitions) {}

  // The command has found nothing after a ReadIndex round, so it may read any later state. It must
  // live until remove().
  void add(PartitionId partition, WaiterId id, BlockingCommand& command);
  void remove(PartitionId partition, WaiterId id);
  // The readers whose reads are done. They have been removed.
  std::vector<Served> take_served();

  // KeyObserver
  bool observes(PartitionId partition) const override { return blocked_.contains(partition); }
  void on_key_changed(PartitionId partition, ByteView key) override;
  void add_reads(PartitionId partition, Reads& reads) override;

 private:
  struct Blocked {
    std::map<WaiterId, BlockingCommand*> commands;
    std::set<std::pair<ByteView, WaiterId>> by_key;  // the keys belong to the commands
    std::set<WaiterId> touched;                      // by the write in progress
  };

  Partitions& partitions_;
  std::map<PartitionId, Blocked> blocked_;
  std::vector<Served> served_;
};

}  // namespace kvorum::node
