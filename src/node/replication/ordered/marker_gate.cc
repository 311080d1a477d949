#include "node/replication/ordered/marker_gate.h"

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr ByteView kMarkerPrefix = "backup";
constexpr ByteView kSealPrefix = "seal";
// A marker that commits late finds its pause over, instead of starting another one.
constexpr Duration kMarkerMemory = 60s;

}  // namespace

Bytes BackupMarker::encode() const {
  Bytes payload(kMarkerPrefix);
  put_fixed(payload, id);
  put_fixed(payload, partitions);
  put_fixed(payload, static_cast<std::uint32_t>(pause / 1ms));
  return payload;
}

std::optional<BackupMarker> BackupMarker::decode(ByteView payload) {
  if (!payload.starts_with(kMarkerPrefix)) {
    return std::nullopt;
  }
  Reader reader(payload.substr(kMarkerPrefix.size()));
  const BackupMarker marker{reader.fixed<std::uint64_t>(), reader.fixed<std::uint32_t>(),
                            reader.fixed<std::uint32_t>() * 1ms};
  return reader.done() && marker.pause <= kMaxPause ? std::optional(marker) : std::nullopt;
}

Bytes Seal::encode() const {
  Bytes payload(kSealPrefix);
  put_fixed(payload, first_child.value());
  return payload;
}

std::optional<Seal> Seal::decode(ByteView payload) {
  if (!payload.starts_with(kSealPrefix)) {
    return std::nullopt;
  }
  Reader reader(payload.substr(kSealPrefix.size()));
  const Seal seal{PartitionId(reader.fixed<PartitionId::rep>())};
  return reader.done() ? std::optional(seal) : std::nullopt;
}

void MarkerGate::on_committed(PartitionId partition, const BackupMarker& marker) {
  const auto now = runtime_.now().mono;
  std::erase_if(seen_, [now](const auto& one) { return one.second.until + kMarkerMemory < now; });
  const auto seen = seen_.try_emplace(marker.id, Seen{now + marker.pause, marker.partitions}).first;
  seen->second.partitions.insert(partition);
}

bool MarkerGate::is_complete(std::uint64_t id) const {
  const auto seen = seen_.find(id);
  return seen != seen_.end() && seen->second.partitions.size() >= seen->second.expected;
}

// A table that does not know the children yet may be older than the split. One that has switched
// closes the parent.
bool MarkerGate::stops_at(const Seal& seal) const {
  return metadata_.is_reserved(seal.first_child) ||
         seal.first_child >= metadata_.keyspaces().next_partition ||
         KVORUM_MUTANT(kSplitStaysSealed);
}

Instant MarkerGate::closed_until(PartitionId partition, ByteView payload) const {
  if (const auto marker = BackupMarker::decode(payload)) {
    return closed_until(partition, *marker);
  }
  const auto seal = Seal::decode(payload);
  return seal && stops_at(*seal) && !KVORUM_MUTANT(kSplitPassesSeal) ? Instant::max()
                                                                     : Instant::min();
}

Instant MarkerGate::closed_until(PartitionId partition, const BackupMarker& marker) const {
  const auto seen = seen_.find(marker.id);
  const bool awaits_others =
      seen != seen_.end() && !is_complete(marker.id) && !KVORUM_MUTANT(kCutUnguarded);
  const auto held = held_.find(marker.id);
  const bool is_held = held != held_.end() && held->second.partitions.contains(partition);
  return std::max(awaits_others ? seen->second.until : Instant::min(),
                  is_held ? held->second.until : Instant::min());
}

void MarkerGate::hold(std::uint64_t id, std::set<PartitionId> partitions, Instant until) {
  held_[id] = {std::move(partitions), until};
}

}  // namespace kvorum::node
