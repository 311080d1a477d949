// A backup logs a marker in every ordered partition. No node applies a marker, or anything after
// it, until all of them are committed. So whatever a client does after it has seen the effect of a
// later entry comes after the markers too, and the states before them are a consistent cut.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "model/entry.h"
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

class MarkerGate {
 public:
  explicit MarkerGate(const Runtime& runtime) : runtime_(runtime) {}

  void on_committed(PartitionId partition, const BackupMarker& marker);
  // Whether this node knows that the marker is committed in all its partitions.
  bool is_complete(std::uint64_t id) const;
  bool is_committed(std::uint64_t id, PartitionId partition) const {
    return seen_.contains(id) && seen_.at(id).partitions.contains(partition);
  }
  // The partition may not apply the marker before this time.
  Instant closed_until(PartitionId partition, const BackupMarker& marker) const;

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

  const Runtime& runtime_;
  std::map<std::uint64_t, Seen> seen_;
  std::map<std::uint64_t, Held> held_;
};

}  // namespace kvorum::node
