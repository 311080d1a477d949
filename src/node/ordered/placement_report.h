// What each node tells all others while a keyspace is placed, on every change and once a second.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/expiring.h"
#include "model/keyspace.h"
#include "raft/message.h"

namespace kvorum::node {

// From the leader of a partition.
struct GroupReport {
  // For INFO keyspace.
  struct Ttls {
    Expiring keys;
    std::uint64_t hashes = 0;  // that have fields with a TTL

    friend bool operator==(const Ttls&, const Ttls&) = default;
  };

  NodeId leader;
  Term term;
  Index applied;
  raft::Config config;          // at that index, and so committed
  std::uint64_t bytes = 0;      // of keys and values
  std::uint64_t key_bytes = 0;  // of memory that cannot move to disk
  std::uint64_t keys = 0;
  std::uint64_t expiring_keys = 0;
  std::int64_t fence = 0;  // kv::CatalogState::revision
  std::int64_t flushed_at = 0;
  Bytes old_libraries = {};       // of cluster version 5: their names, each after its length
  std::optional<Ttls> ttls = {};  // from kReplicaQueriesSince

  friend bool operator==(const GroupReport&, const GroupReport&) = default;
};

struct PlacementReport {
  std::uint64_t placement = 0;  // the number that the node knows for `main`
  // Those of the other keyspaces, by first partition. Empty, and so not encoded, before
  // kForwardingSince.
  std::map<PartitionId, std::uint64_t> other_placements;
  bool can_serve = true;  // before kForwardingSince, that needs the Cluster port

  std::uint64_t key_room = UINT64_MAX;  // bytes
  std::uint64_t disk_room = UINT64_MAX;
  std::map<PartitionId, GroupReport> led;
  std::map<PartitionId, std::uint64_t> arriving;  // with the bytes received
  // Arriving replicas that have not applied their log, and leaving ones with unanswered writes or
  // unrelayed messages.
  std::vector<PartitionId> unready;
  // The keys that this process has evicted as each partition's leader; empty before
  // kForwardingSince.
  std::map<PartitionId, std::uint64_t> evicted;

  std::uint64_t placement_of(const Keyspace& keyspace) const;
  Bytes encode() const;
  static std::optional<PlacementReport> decode(ByteView bytes);
  friend bool operator==(const PlacementReport&, const PlacementReport&) = default;
};

}  // namespace kvorum::node
