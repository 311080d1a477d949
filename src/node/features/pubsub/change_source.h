// Sends the changed keys of the placed partitions that this node leads to the nodes that have
// tracking clients and no replica. Each record covers a range of the log, so that its receiver
// (remote_tracking.h) recognizes every gap, whatever the cause.
#pragma once

#include <map>
#include <optional>

#include "node/features/pubsub/lag_monitor.h"
#include "node/features/pubsub/relay.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class ChangeSource final : public KeyObserver {
 public:
  // Of one record. A range with more changed keys is reported as a flush.
  static constexpr std::size_t kMaxRangeBytes = std::size_t{16} << 20;

  ChangeSource(Partitions& partitions, const GroupDirectory& groups, Relay& relay);

  // Before each drain of a partition.
  void observe(const Partition& partition) {
    if (relay_.has_change_receivers()) {
      follow(partition);
    }
  }
  // After the partitions are drained.
  void flush();
  // Sends a heartbeat for each partition whose leadership is confirmed.
  void tick(LagMonitor& monitor, Instant now);
  // Whether another node still needs entries of a term that this node led.
  bool is_handing_over() const;

  // KeyObserver
  bool observes(PartitionId partition) const override { return sources_.contains(partition); }
  void on_key_changed(PartitionId partition, ByteView key) override;
  void on_flush(PartitionId partition) override;
  void after_command(PartitionId partition, LogPosition logged_at, Version /*version*/) override;
  void on_state_replaced(PartitionId partition) override { sources_.erase(partition); }

 private:
  struct Source {
    Index sent;
    Term led = {};
    ChangedRange unsent = {};
    std::size_t unsent_bytes = 0;
    // The first change of the running command, if a client or a lane of this node has sent it.
    std::optional<std::size_t> command_begin = {};
  };

  void follow(const Partition& partition);
  // Reports where the ranges begin to a node that has its first tracking client.
  void announce();
  void add(PartitionId id, std::optional<ByteView> key);
  void send(PartitionId id, const ChangedRange& range);

  Partitions& partitions_;
  const GroupDirectory& groups_;
  Relay& relay_;
  std::map<PartitionId, Source> sources_;
};

}  // namespace kvorum::node
