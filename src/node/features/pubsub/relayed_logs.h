// The messages in the logs of placed partitions. Each is relayed by the node that led the partition
// in the term of its entry. A receiver delivers a term's messages once the earlier terms have
// ended. If a former leader fails before it has ended its term, the subscribers of the channels
// that had messages after its last progress report are disconnected. Messages from
// before the first placement come from the node's own replica, so relayed ones wait for it.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "model/keyspaces/partitions.h"
#include "node/base/runtime.h"
#include "node/features/pubsub/pending_records.h"
#include "node/features/pubsub/recent_channels.h"
#include "node/features/pubsub/relay.h"
#include "node/features/pubsub/subscriptions.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class RelayedLogs {
 public:
  static constexpr Duration kTermEndTimeout = 2s;
  static constexpr Duration kLaggingReplicaTimeout = 10s;
  // An idle partition repeats its progress report, for the nodes that have missed it.
  static constexpr Duration kProgressRepeatInterval = 1s;
  static constexpr std::size_t kMaxHeldBytes = std::size_t{32} << 20;

  RelayedLogs(const Runtime& runtime, ClientMemory& memory, const Partitions& partitions,
              Subscriptions& local, Relay& relay);

  // Whether the entry that the replica is applying is relayed. All replicas agree on that.
  static bool covers(const Partition& partition) {
    return partition.applied_config().placement != 0;
  }
  // Before each drain of a partition.
  void observe(const Partition& partition) {
    if (partition.raft().config().placement != 0 || partition.is_incomplete()) {
      follow(partition);
    }
  }
  void add(const Partition& partition, const Publication& message);
  // Whether deleting the replica now could cost subscribers a message: it has not applied all
  // entries of the terms that this node led, or all that nobody relays.
  bool needs(const Partition& partition) const;
  // Ends the replica's last term if it can, and otherwise reports how far that has been relayed.
  void before_deletion(const Partition& partition);
  // The children continue the parent's log, so its last term ends in each of their streams.
  void before_switch(const Partition& parent, PartitionRange children);
  // The replica has skipped entries, or is deleted. It can end none of its terms. Returns whether
  // all of those entries are relayed.
  bool forget(PartitionId id) {
    const auto source = sources_.extract(id);
    return source && source.mapped().is_covered;
  }
  bool has_pending() const { return !pending_.empty() || (!early_.empty() && due_early_records()); }
  // Call it after delivering the messages that the replicas have applied.
  void flush();
  void tick();
  // Delivers the held messages that need not wait any longer.
  void release_all();
  // Whether a term that this node led has not ended yet, although it has given up the leadership.
  bool is_handing_over() const;

 private:
  struct Source {
    Term applied;
    Term with_messages;  // the last one
    RecentChannels recent = {};
    Index reported = {};  // by the last kProgress
    Instant repeat_at = {};
    std::set<Term> led = {};
    bool is_covered = false;  // this node's subscribers need none of its remaining entries
    bool relays = false;      // the term `applied`
  };
  struct HeldTerm {
    Term awaited;
    Instant deadline;
    std::optional<RecentChannels> recent;  // of the earlier terms
    Bytes records = {};
    bool is_own = false;
    bool has_ended = false;
  };
  struct Stream {
    Term ended;
    std::map<Term, Index> progress;  // of the later terms
    std::map<Term, HeldTerm> held;

    bool has_received(EntryPosition position) const;
  };
  // All records of a partition since a message overtook the local replica's log.
  struct EarlyRecords {
    Instant deadline;
    Bytes records = {};  // each follows a byte for `is_own`
  };
  // The messages of earlier terms that this node's subscribers may have missed.
  struct Gap {
    bool is_unlimited = false;
    std::vector<Publication> channels = {};
  };

  Source& follow(const Partition& partition);
  void report_progress(const Partition& partition, Source& source);
  void queue(RelayRecord record, PartitionId id, Term term);
  // Whether the local replica may still deliver messages from before the first placement.
  bool precedes_placement(PartitionId id) const;
  bool hold_if_early(const RelayRecord& record, bool is_own);
  // A partition whose early records need not, or cannot, wait any longer.
  std::optional<PartitionId> due_early_records() const;
  void release_early_records(PartitionId id);
  void receive(const RelayRecord& record, bool is_own);
  void receive_message(Stream& stream, const RelayRecord& record, bool is_own);
  Gap gap_before(const HeldTerm& held, const Stream& stream) const;
  void release(Stream& stream);

  const Runtime& runtime_;
  const Partitions& partitions_;
  Subscriptions& local_;
  Relay& relay_;
  std::map<PartitionId, Source> sources_;
  std::map<PartitionId, Stream> streams_;
  std::map<PartitionId, EarlyRecords> early_;
  PendingRecords pending_;
  bool has_dropped_ = false;  // a message that did not fit into pending_
  Charge held_;
  Charge recent_;
};

}  // namespace kvorum::node
