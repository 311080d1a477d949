// A backup logs a marker in every ordered partition. No node applies a marker, or anything after
// it, until all of them are committed. So whatever a client does after it has seen the effect of a
// later entry comes after the markers too, and the states before them are a consistent cut.
//
// A split logs a seal in each parent. No node applies it unless that split is cancelled.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "model/entry.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"

namespace kvorum::node {

struct BackupMarker {
  static constexpr Duration kMaxPause = 2s;
  // The pause doubles with each attempt. From this one on, the marker interrupts an evaluation.
  static constexpr Duration kUrgentPause = 1s;

  std::uint64_t id = 0;
  std::uint32_t partitions = 0;  // that get one
  // A node waits for the other markers this long after it has seen the first one committed.
  Duration pause{};

  // The payload of an empty entry.
  Bytes encode() const;
  static std::optional<BackupMarker> decode(ByteView payload);
  static std::optional<BackupMarker> of(const Entry& entry) {
    return entry.type == EntryType::kEmpty ? decode(*entry.payload) : std::nullopt;
  }
};

struct Seal {
  PartitionId first_child;  // Split::first_child, which identifies the attempt

  // The payload of an empty entry.
  Bytes encode() const;
  static std::optional<Seal> decode(ByteView payload);
  static std::optional<Seal> of(const Entry& entry) {
    return entry.type == EntryType::kEmpty ? decode(*entry.payload) : std::nullopt;
  }
  friend bool operator==(const Seal&, const Seal&) = default;
};

class MarkerGate {
 public:
  MarkerGate(const Runtime& runtime, const Metadata& metadata)
      : runtime_(runtime), metadata_(metadata) {}

  void on_committed(PartitionId partition, const BackupMarker& marker);
  // Whether this node knows that the marker is committed in all its partitions.
  bool is_complete(std::uint64_t id) const;
  bool is_committed(std::uint64_t id, PartitionId partition) const {
    return seen_.contains(id) && seen_.at(id).partitions.contains(partition);
  }
  // The partition may not apply the entry before this time.
  Instant closed_until(PartitionId partition, const Entry& entry) const {
    return entry.type == EntryType::kEmpty ? closed_until(partition, *entry.payload)
                                           : Instant::min();
  }

  // For a node that captures them: these partitions also wait at the marker until released.
  void hold(std::uint64_t id, std::set<PartitionId> partitions, Instant until);
  void release(std::uint64_t id, PartitionId partition) {
    held_.at(id).partitions.erase(partition);
  }
  void release_all(std::uint64_t id) { held_.erase(id); }

 private:
  struct Seen {
    Instant until;
    std::uint32_t expected = 0;
    std::set<PartitionId> partitions = {};
  };
  struct Held {
    std::set<PartitionId> partitions;
    Instant until;
  };

  Instant closed_until(PartitionId partition, ByteView payload) const;
  Instant closed_until(PartitionId partition, const BackupMarker& marker) const;
  bool stops_at(const Seal& seal) const;

  const Runtime& runtime_;
  const Metadata& metadata_;
  std::map<std::uint64_t, Seen> seen_;
  std::map<std::uint64_t, Held> held_;
};

}  // namespace kvorum::node
