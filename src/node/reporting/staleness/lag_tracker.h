// Measures the staleness of this node's replicas: how long after a source had made a mark the
// replica had all writes up to it.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "node/base/cluster/peer_health.h"
#include "node/base/runtime.h"
#include "node/reporting/staleness/probe.h"
#include "node/reporting/staleness/replica_layout.h"
#include "node/reporting/staleness/visibility_window.h"
#include "node/reporting/staleness/write_positions.h"

namespace kvorum::node {

class LagTracker {
 public:
  static constexpr std::size_t kMaxWaitingMarks = 16;  // of one partition and source
  static constexpr std::size_t kMaxChecksPerPoll = 16;

  using StreamId = std::pair<PartitionId, NodeId>;  // the source as in StalenessReading

  LagTracker(const Runtime& runtime, const WritePositions& positions)
      : runtime_(runtime), positions_(positions) {}

  void configure(const ReplicaLayout& layout);
  // `made` is on this node's clock.
  void on_mark(const WriteMark& mark, ReplicaId source, Instant made);
  // Checks whether the writes of waiting marks have become visible.
  void poll();
  // For each keyspace and source, the worst of its partitions.
  std::vector<StalenessReading> readings() const;
  // Whether a write that the source has announced is overdue.
  bool is_behind(StreamId id) const;

  // Makes all configured streams awaited, each until one of its marks is visible.
  void await_all();
  // The node has just sent a mark for each partition that it has. No others are awaited from it.
  void on_all_marks(NodeId source);
  const std::set<StreamId>& awaited() const { return awaited_; }

 private:
  using SeriesId = std::pair<KeyspaceId, NodeId>;

  struct Waiting {
    WriteMark mark;
    ReplicaId source;
    Instant made;
    Instant arrived;
  };
  // The writes of one source to one partition.
  struct Stream {
    SeriesId series;
    Instant heard;  // when the last mark arrived
    // The newest mark whose writes are visible. Until there is one, both are when tracking began.
    Instant confirmed_made;
    Instant confirmed_arrived;
    Duration delay = Duration::max();  // until its writes were visible; max: there is none
    std::vector<Waiting> waiting = {};
  };

  // Confirms the first `count` waiting marks.
  void confirm(StreamId id, Stream& stream, std::size_t count);
  void confirm_visible(StreamId id, Stream& stream);
  StalenessReading read(const Stream& stream) const;

  const Runtime& runtime_;
  const WritePositions& positions_;
  std::map<StreamId, Stream> streams_;
  std::set<StreamId> unconfirmed_;  // streams with waiting marks
  std::set<StreamId> awaited_;
  StreamId polled_;  // where the last poll() stopped
  std::map<SeriesId, VisibilityWindow> windows_;
};

}  // namespace kvorum::node
