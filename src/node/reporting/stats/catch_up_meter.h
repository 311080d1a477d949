// Measures the catch-ups that this node serves, from the messages that it sends. The results travel
// with its vitals, and status::list_catch_ups() adds up those of all nodes.
//
// No single node knows the progress of a leaderless move, because the receiver chooses its sources.
// Each source reports the bytes that it has sent, one replica reports the partition's size, and the
// receiver reports whether the partition is unfinished.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "health/health.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class CatchUpMeter {
 public:
  struct Deps {
    const Runtime& runtime;
    const Membership& membership;
    const Metadata& metadata;
    const Partitions& partitions;
    const Leaderless& leaderless;
  };

  explicit CatchUpMeter(const Deps& deps) : deps_(deps) {}

  // Takes the output of each event-loop iteration.
  void observe(const Output& out);
  // This node's parts of the catch-ups, as of a second ago at most.
  const std::vector<status::CatchUpProgress>& report();

 private:
  enum class Channel : std::uint8_t { kRaft, kRepair, kLeaderless, kLoad };

  struct StreamId {
    PartitionId partition;
    NodeId receiver;
    Channel channel = Channel::kRaft;

    friend auto operator<=>(const StreamId&, const StreamId&) = default;
  };

  // What one receiver gets of one partition.
  struct Stream {
    void on_chunk(std::uint64_t transfer_id, std::uint64_t chunk, bool is_last, std::size_t bytes);
    void on_entries(const raft::Message& append);
    void advance(std::uint64_t bytes);
    // Of a snapshot or a repair, given the size of the partition.
    std::uint64_t chunk_bytes_left(std::uint64_t estimate) const;

    Instant begun;
    Instant sent_at;
    bool is_move = false;
    std::uint64_t done = 0;
    std::uint64_t unsampled = 0;  // progress that no rate includes yet

    // Snapshots and repairs.
    std::uint64_t transfer = 0;
    std::uint64_t next_chunk = 0;
    std::uint64_t repeated = 0;  // a restarted transfer makes no progress up to here
    bool has_last_chunk = false;
    Index snapshot;

    // The log.
    std::optional<Index> position;  // `done` covers the entries up to here
    std::optional<Index> awaited;   // the commit index at the last sample
    std::uint64_t entries = 0;      // sent, including repetitions
    std::uint64_t entry_bytes = 0;

    std::optional<std::uint64_t> table_bytes;  // of a leaderless partition
  };

  // A stream's contribution to the report.
  struct Share {
    std::uint64_t total = 0;
    bool is_unfinished = true;
  };

  // The streams of one receiver, kind and keyspace.
  using GroupId = std::tuple<NodeId, std::string, std::string>;
  struct Group {
    Instant begun;
    std::uint64_t ended_bytes = 0;                          // of streams that have ended
    std::deque<std::pair<Instant, std::uint64_t>> history;  // of the cumulative progress
  };

  Stream& stream(const StreamId& id);
  void on_raft(PartitionId partition, const raft::Message& message);
  bool is_arriving(PartitionId partition, NodeId node) const;
  // Adds the partitions that wait for their turn in a move.
  void add_moves();
  // Adds the snapshots and repairs that this node is loading from its disk.
  void add_loads();
  void add_move(const Keyspace& keyspace, PartitionId partition, NodeId receiver);
  // These return nothing once the stream has ended.
  std::optional<Share> measure(const StreamId& id, Stream& stream) const;
  std::optional<Share> measure_raft(const StreamId& id, Stream& stream) const;
  std::optional<Share> measure_repair(const StreamId& id, const Stream& stream) const;
  std::optional<Share> measure_leaderless(const StreamId& id, Stream& stream) const;
  std::optional<Share> measure_load(const StreamId& id, Stream& stream) const;
  GroupId group_of(const StreamId& id, const Stream& stream) const;
  void sample();

  Deps deps_;
  std::map<StreamId, Stream> streams_;
  std::map<GroupId, Group> groups_;  // only those that are reported
  std::vector<status::CatchUpProgress> report_;
  Instant sampled_at_ = deps_.runtime.started();
};

}  // namespace kvorum::node
