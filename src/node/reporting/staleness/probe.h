// The one message of the staleness meter. It travels as a query that is never answered. Times are
// durations since the start of the node whose clock they were read from.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/cluster/peer_command.h"
#include "node/base/cluster/peer_health.h"

namespace kvorum::node {

// How far the sender's writes to a partition had got when it sent the probe.
struct WriteMark {
  PartitionId partition;
  std::uint64_t position = 0;  // the commit index, or the counter of the sender's last write
  std::uint64_t digest = 0;    // of a leaderless partition
  bool is_sample = false;      // the write at `position` has just happened

  static void each_field(auto& self, auto& field) {
    field.fixed(self.partition);
    field(self.position, self.digest, self.is_sample);
  }
  friend bool operator==(const WriteMark&, const WriteMark&) = default;
};

// How long the sampled writes took to become visible.
struct Visibility {
  std::uint64_t count = 0;  // since the node started
  Duration sum{};
  std::uint64_t recent = 0;  // samples in the window, to which the remaining fields refer
  Duration last{};
  Duration p50{};
  Duration p99{};

  static void each_field(auto& self, auto& field) {
    field(self.count, self.recent, self.sum, self.last, self.p50, self.p99);
  }
  friend bool operator==(const Visibility&, const Visibility&) = default;
};

// How stale one replica of a keyspace is, for the writes of one source.
struct StalenessReading {
  // In ascending order of severity.
  enum class State : std::uint8_t {
    kCurrent,     // the staleness is a recent measurement
    kBehind,      // the replica has lacked a write of the source for a while
    kSilent,      // the replica has not heard from the source for a while
    kUnreported,  // this node has not heard from the replica for a while
    kUnknown,     // nothing was measured since tracking began, so the data may be of any age
  };

  KeyspaceId keyspace;
  NodeId source;  // 0: the leaders of an ordered keyspace
  State state = State::kCurrent;
  Duration staleness{};
  Visibility visibility = {};

  static void each_field(auto& self, auto& field) {
    field.fixed(self.keyspace, self.source, self.state);
    field(self.staleness, self.visibility);
    field.on_decoded(self.state, [](State& one) { one = std::min(one, State::kUnknown); });
  }
  friend bool operator==(const StalenessReading&, const StalenessReading&) = default;
};

// What a node reports about itself at regular intervals.
struct NodeReport {
  std::vector<StalenessReading> readings;
  Bytes summary;  // a status::NodeSummary as text, which the meter only carries
  std::optional<HealthReport> health = std::nullopt;

  static void each_field(auto& self, auto& field) {
    field(self.readings, self.summary);
    field.tail(self.health);
  }
  friend bool operator==(const NodeReport&, const NodeReport&) = default;
};

struct StalenessProbe {
  static constexpr PeerOp kOp = PeerOp::kStaleness;

  // The last probe that the sender received from the receiver.
  struct Echo {
    ClientId run;
    Duration sent{};
    Duration received{};

    static void each_field(auto& self, auto& field) {
      field.fixed(self.run);
      field(self.sent, self.received);
    }
    friend bool operator==(const Echo&, const Echo&) = default;
  };

  ClientId run;  // identifies this start of the sender
  Incarnation replica;
  Duration sent{};
  Echo echo = {};
  std::vector<WriteMark> marks = {};
  std::optional<NodeReport> report = std::nullopt;

  static void each_field(auto& self, auto& field) {
    field.fixed(self.run, self.replica);
    field(self.sent, self.echo, self.marks);
    field.tail(self.report);
  }
  friend bool operator==(const StalenessProbe&, const StalenessProbe&) = default;
};

}  // namespace kvorum::node
