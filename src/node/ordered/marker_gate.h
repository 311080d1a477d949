// A backup logs a marker in every ordered partition. No node applies a marker, or anything after
// it, until all of them are committed. So whatever a client does after it has seen the effect of a
// later entry comes after the markers too, and the states before them are a consistent cut.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "model/entry.h"
#include "node/runtime.h"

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
  // Whether this node has seen the marker committed in all its partitions.
  bool is_complete(std::uint64_t id) const;
  // The partition may not apply the marker before this time.
  Instant closed_until(PartitionId partition, const BackupMarker& marker) const;

  // For the node that takes the backup: these partitions also wait at the marker until released.
  void hold(std::uint64_t id, std::set<PartitionId> partitions, Instant until);
  void release(PartitionId partition) { held_.partitions.erase(partition); }
  void release_all() { held_.partitions.clear(); }

 private:
  struct Seen {
    Instant until;
    std::uint32_t expected = 0;
    std::set<PartitionId> partitions = {};
  };
  struct Held {
    std::uint64_t id = 0;
    std::set<PartitionId> partitions;
    Instant until;
  };

  const Runtime& runtime_;
  std::map<std::uint64_t, Seen> seen_;
  Held held_;
};

}  // namespace kvorum::node
