// Checks that operations at the core succeed in time. docs/internals/liveness.md lists the limits.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/engine/cluster.h"
#include "sim/engine/outage.h"

namespace kvorum::sim {

// Something that must succeed within a number of round trips.
struct TimedOperation {
  enum class Kind : std::uint8_t {
    kRead,
    kWrite,
    kPublish,
    kMessage,   // from PUBLISH until a subscriber has it
    kIdleWait,  // a blocking command on an empty queue; it only has to go on waiting
    kJob,       // from the reply to the producer until a blocked consumer has it
    kSnapshot,
    kMove,
    kBackup,
    kValueWrite,  // of long values, through a node without a replica
    kValueRead,
    kCatchUp,
  };

  bool has_replica() const { return has_node(replicas, node); }
  std::size_t majority() const { return replicas.size() / 2 + 1; }

  Kind kind = Kind::kRead;
  NodeId node;  // of the client, or the receiver of a snapshot or a catch-up
  Instant start;
  std::string level = {};

  // Where the key was at the start. Pub/sub has none.
  std::string keyspace = {};
  bool is_leaderless = false;
  PartitionId partition = {};
  std::vector<NodeId> replicas = {};  // without learners
  NodeId leader = {};

  std::size_t quorum = 0;  // replicas that must be in the core, or else it may fail
  int round_trips = 0;
  Duration extra_time = {};  // that it may take beyond them

  Duration took = {};
  std::string error = {};
};

class ProgressCheck {
 public:
  ProgressCheck(Cluster& cluster, const Outage& outage) : cluster_(cluster), outage_(outage) {}

  // An operation on the key that starts now.
  TimedOperation begin(TimedOperation::Kind kind, NodeId node, const Keyspace& keyspace,
                       ByteView key) const;
  // It has ended now. An empty `error` means success.
  void finish(TimedOperation operation, std::string error = {});
  // Fails the run if an operation has failed in a way that is not expected.
  void conclude();

  const Options& options() const { return cluster_.options(); }
  const Outage& outage() const { return outage_; }
  std::vector<NodeId> core() const;
  // Whether the node has the partition, as a voter or a learner.
  bool is_local(const TimedOperation& operation) const;
  Duration limit(const TimedOperation& operation) const;
  Duration longest_round_trip() const;
  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

 private:
  // The round trip to the farthest of the `count` nearest replicas that can serve the operation.
  Duration distance(const TimedOperation& operation, std::size_t count) const;
  Duration forwarding_time(const TimedOperation& operation) const;
  std::string describe(const TimedOperation& operation) const;

  Cluster& cluster_;
  const Outage& outage_;
  std::map<std::string, std::uint64_t> counts_;
  std::map<std::string, std::string> unexpected_;  // the first of each kind, keyspace and error
};

}  // namespace kvorum::sim
