// What each node tells all others while a keyspace is placed, on every change and once a second.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/cluster/peer_command.h"
#include "model/expiring.h"
#include "model/keyspaces/keyspace.h"
#include "raft/message.h"

namespace kvorum::node {

// From the leader of a partition.
struct GroupReport {
  // For INFO keyspace.
  struct Ttls {
    Expiring keys;
    std::uint64_t hashes = 0;  // that have fields with a TTL

    static void each_field(auto& self, auto& field) {
      auto count = self.keys.rows();
      auto sum = self.keys.sum();
      field(count, sum, self.hashes);
      field.on_decoded(self.keys, [&](Expiring& decoded) { decoded = Expiring(count, sum); });
    }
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
  Bytes old_libraries = {};  // of cluster version 5: their names, each after its length
  std::optional<Ttls> ttls = {};
  std::uint64_t feed_limit = 0;  // Partition::feed_limit()

  // PlacementReport appends the `ttls` and `feed_limit` of all its groups.
  static void each_field(auto& self, auto& field) {
    field(self.leader, self.term, self.applied, self.bytes, self.key_bytes, self.keys,
          self.expiring_keys, self.fence, self.flushed_at);
    auto encoded = raft::encode(self.config);
    field(encoded, self.old_libraries);
    field.on_decoded(self.config,
                     [&](raft::Config& decoded) { field.require(raft::decode(encoded, decoded)); });
  }
  friend bool operator==(const GroupReport&, const GroupReport&) = default;
};

struct PlacementReport {
  static constexpr PeerOp kOp = PeerOp::kPlacement;
  using Ttls = std::map<PartitionId, GroupReport::Ttls>;
  using FeedLimits = std::map<PartitionId, std::uint64_t>;

  std::uint64_t placement = 0;  // the number that the node knows for `main`
  // Those of the other keyspaces, by original partition.
  std::map<PartitionId, std::uint64_t> other_placements;

  std::uint64_t key_room = UINT64_MAX;  // bytes
  std::uint64_t disk_room = UINT64_MAX;
  std::map<PartitionId, GroupReport> led;
  std::map<PartitionId, std::uint64_t> arriving;  // with the bytes received
  // Arriving replicas that have not applied their log, and leaving ones with unanswered writes or
  // unrelayed messages.
  std::vector<PartitionId> unready;
  // The keys that this process has evicted as each partition's leader.
  std::map<PartitionId, std::uint64_t> evicted;

  std::uint64_t placement_of(const Keyspace& keyspace) const;
  Ttls led_ttls() const;
  FeedLimits led_feeds() const;
  // Returns false if one of the partitions is not in `led`.
  bool complete_led(const Ttls& ttls, const FeedLimits& feeds);

  static void each_field(auto& self, auto& field) {
    bool can_serve = true;  // nobody reads it, but it has a place in the released bytes
    field(self.placement, can_serve, self.key_room, self.disk_room, self.led, self.arriving,
          self.unready);
    auto ttls = self.led_ttls();
    auto feeds = self.led_feeds();
    const bool has_ttls = !ttls.empty() || !feeds.empty();
    if (field.has_tail(!self.other_placements.empty() || !self.evicted.empty() || has_ttls)) {
      field(self.other_placements);
    }
    if (field.has_tail(!self.evicted.empty() || has_ttls)) {
      field(self.evicted);
    }
    if (field.has_tail(has_ttls)) {
      field(ttls);
    }
    if (field.has_tail(!feeds.empty())) {
      field(feeds);
    }
    field.on_decoded(self, [&](auto& report) { field.require(report.complete_led(ttls, feeds)); });
  }
  friend bool operator==(const PlacementReport&, const PlacementReport&) = default;
};

}  // namespace kvorum::node
