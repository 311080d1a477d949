// Keyspaces: which core serves them, and where their partitions are. The table of all of them is
// one row of the metadata group, changed by compare-and-set, so no two have a number in common.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/error.h"
#include "base/ids.h"
#include "model/cluster/members.h"
#include "model/keyspaces/conflict.h"
#include "model/keyspaces/eviction_policy.h"
#include "model/keyspaces/keyspace_use.h"
#include "model/keyspaces/placement.h"
#include "model/keyspaces/policy.h"
#include "model/keyspaces/split.h"

namespace kvorum {

enum class Core : std::uint8_t { kOrdered, kLeaderless };

// Of so many partitions from the first one on, the one that has the slot: the i-th has those of an
// equal share.
inline PartitionId partition_at(PartitionId first, std::uint32_t partitions, Slot slot) {
  const auto offset = std::uint64_t{slot.value()} * partitions / kSlotCount;
  return PartitionId(first.value() + static_cast<std::uint32_t>(offset));
}

struct Keyspace {
  static constexpr std::uint32_t kMaxPartitions = 1024;
  static constexpr std::uint8_t kMaxReplicas = 9;
  static constexpr std::uint32_t kMaxFlushMs = 60'000;
  static constexpr std::uint32_t kMaxChosenId = 65'535;

  KeyspaceId id;
  std::string name;
  Core core = Core::kOrdered;
  PartitionId first_partition{1};
  std::uint32_t partitions = 1;
  std::optional<Level> level;  // for requests that get none from a connection, prefix or user
  PrefixPolicies prefixes;
  std::optional<Transition> transition;
  // Ordered ones: whose votes count when it begins, of nodes that had lost their first disks.
  std::map<NodeId, Incarnation> disks;
  // Ordered ones: the members when it was created. Empty: the cluster's founders.
  std::vector<NodeId> voters;
  std::vector<NodeId> learners;
  Placement placement;  // an ordered keyspace without one is on all nodes
  // scope=partition or transaction: commands are atomic, and pipelines ordered, only within a
  // partition.
  bool partition_scope = false;
  bool atomic_transactions = false;  // scope=transaction: MULTI is never divided
  // leaders=: the zones in which the leaders should be, best first. Empty: any.
  std::vector<std::string> leader_zones;
  bool follower_leases = false;  // leaseholders=all: every replica serves `lease` reads by itself
  // Its own limit in bytes, where 0 is unlimited. Without one, the shared limit and policy apply.
  std::optional<std::uint64_t> maxmemory;
  EvictionPolicy eviction;
  bool importing = false;  // an unfinished import has closed it to other clients
  std::optional<Split> split;
  std::vector<FormerLayout> former_layouts;  // one for each finished split, the oldest first
  // The rest: leaderless ones alone.
  std::uint8_t n = 3;  // replicas of each partition
  std::uint8_t w = 1;  // acks of a write that names no number, and the least of any
  std::uint8_t r = 1;  // answers of a read that names no number
  Conflict conflict = Conflict::kLww;
  std::uint32_t flush_ms = 100;   // between writes to disk; 0: an ack means a synced disk
  bool causal = false;            // each write tells what its session had seen
  bool local_conditions = false;  // with kMerge, one replica may decide a condition; version 9
  Generation generation{1};       // of the rows of all its partitions; FLUSHDB begins another
  KeyspaceUse use;                // recorded only for `fast`

  bool leaderless() const { return core == Core::kLeaderless; }
  // Whether it is ordered, and has replicas=.
  bool is_placed() const { return placement.wanted_n != 0 && !leaderless(); }
  std::size_t ordinal(PartitionId partition) const {
    return partition.value() - first_partition.value();
  }
  // `w` and `flush_ms` as they apply now: during a transition, the stronger of old and new.
  std::uint8_t current_w() const {
    return transition ? std::min(n, std::max(w, transition->least_w)) : w;
  }
  std::uint32_t current_flush_ms() const {
    return transition ? std::min(flush_ms, transition->flush_ms) : flush_ms;
  }
  // Whether it is `main`, or "db5" with the number 5: what clients of Redis choose by number, and
  // FLUSHALL empties together.
  bool is_database() const;
  PartitionId partition_of(Slot slot) const {
    return partition_at(first_partition, partitions, slot);
  }
  bool has(PartitionId partition) const {
    return partition >= first_partition && partition.value() - first_partition.value() < partitions;
  }
  // Whether a split has replaced that partition of it.
  bool had(PartitionId partition) const {
    return std::ranges::any_of(former_layouts,
                               [partition](const FormerLayout& one) { return one.has(partition); });
  }
  // Its first partition when it was created. No other keyspace ever has the same.
  PartitionId original_partition() const {
    return former_layouts.empty() ? first_partition : former_layouts.front().first;
  }
  // Leaderless: who holds a partition. Until the placement is stored, the i-th partition begins at
  // the i-th of the cluster's founders, so that all hold as many, give or take n.
  std::vector<NodeId> replicas(PartitionId partition, const std::vector<NodeId>& founders) const;
  // Stores that first placement, on these nodes.
  void place_on(const std::vector<NodeId>& nodes);
  friend bool operator==(const Keyspace&, const Keyspace&) = default;
};

inline constexpr std::uint32_t kMostDatabases = 16;
// `main` or "db5".
std::string database_name(std::uint32_t number);

// Keyspace 0 as it is unless somebody wants it otherwise: ordered, in one partition.
Keyspace main_keyspace();

// "fsync", or "interval:100ms".
std::string durability_word(const Keyspace& keyspace);
inline const char* scope_name(const Keyspace& keyspace) {
  return keyspace.atomic_transactions ? "transaction"
         : keyspace.partition_scope   ? "partition"
                                      : "keyspace";
}
// False for an unknown name.
inline bool set_scope(Keyspace& keyspace, ByteView name) {
  keyspace.atomic_transactions = name == "transaction";
  keyspace.partition_scope = keyspace.atomic_transactions || name == "partition";
  return name == scope_name(keyspace);
}
inline const char* conditions_word(const Keyspace& keyspace) {
  return keyspace.local_conditions ? "local" : "refused";
}

struct KeyspaceTable {
  std::uint64_t version = 0;  // rises with each change; 0: there is none yet
  KeyspaceId next_id;  // above the number of every dropped keyspace
  PartitionId next_partition{1};
  std::vector<Keyspace> keyspaces;  // ascending by id
  // In the same key, so that no keyspace is ever created on a node that has been removed.
  MemberList members;

  const Keyspace* find(KeyspaceId id) const;
  const Keyspace* find(ByteView name_or_number) const;
  // Whether the id is that of a child in a running split.
  bool is_reserved(PartitionId id) const;
  // The keyspace in which a split has replaced that partition, or null.
  const Keyspace* successor_of(PartitionId parent) const;
  // That partition, or after a split its descendant with this slot.
  PartitionId owner_of(PartitionId partition, Slot slot) const {
    const auto* const successor = successor_of(partition);
    return successor != nullptr ? successor->partition_of(slot) : partition;
  }
  // Gives it its partitions. Unless it has an unused number, it gets the one in its name if that is
  // free, or else the next one.
  Keyspace& add(Keyspace keyspace);
  friend bool operator==(const KeyspaceTable&, const KeyspaceTable&) = default;
};

// Text, a line per keyspace; empty bytes: no table.
inline constexpr ByteView kKeyspacesRowKey = "keyspaces";
Bytes encode(const KeyspaceTable& table);
std::optional<KeyspaceTable> decode_keyspaces(ByteView value);

// KV.KEYSPACE CREATE's words behind the name: [ordered|leaderless] [n=3] [w=1] [r=1]
// [conflict=lww|siblings|lexical|merge] [partitions=12] [durability=fsync|interval:100ms]
// [level=L] [conditions=local|refused] [scope=keyspace|transaction|partition] [id=N]. The caller
// checks that the keyspace provides the level.
Result<Keyspace> parse_keyspace(ByteView name, const std::vector<ByteView>& words,
                                std::size_t members);
// Applies the options of KV.KEYSPACE ALTER: [level=L|default] [w=] [r=] [durability=]
// [conditions=] [scope=]. After an error, the keyspace may be partly changed.
Result<void> alter_keyspace(Keyspace& keyspace, std::span<const ByteView> options);

}  // namespace kvorum
