#include "node/ordered/placement_report.h"

#include <algorithm>

#include "base/codec.h"
#include "model/peer_command.h"

namespace kvorum::node {

std::uint64_t PlacementReport::placement_of(const Keyspace& keyspace) const {
  if (keyspace.id == KeyspaceId()) {
    return placement;
  }
  const auto found = other_placements.find(keyspace.first_partition);
  return found == other_placements.end() ? 0 : found->second;
}

Bytes PlacementReport::encode() const {
  Bytes out;
  const auto put = [&out](auto... numbers) { (put_varint(out, numbers), ...); };
  const auto put_map = [&put](const std::map<PartitionId, std::uint64_t>& numbers) {
    put(numbers.size());
    for (const auto& [id, number] : numbers) {
      put(id.value(), number);
    }
  };
  put_fixed(out, PeerOp::kPlacement);
  put(placement, can_serve ? 1U : 0U, key_room, disk_room, led.size());
  for (const auto& [id, group] : led) {
    put(id.value(), group.leader.value(), group.term.value(), group.applied.value(), group.bytes,
        group.key_bytes, group.keys, group.expiring_keys, static_cast<std::uint64_t>(group.fence),
        static_cast<std::uint64_t>(group.flushed_at));
    put_bytes(out, raft::encode(group.config));
    put_bytes(out, group.old_libraries);
  }
  put_map(arriving);
  put(unready.size());
  for (const auto id : unready) {
    put(id.value());
  }
  const auto with_ttls = static_cast<std::size_t>(
      std::ranges::count_if(led, [](const auto& entry) { return entry.second.ttls.has_value(); }));
  if (!other_placements.empty() || !evicted.empty() || with_ttls > 0) {
    put_map(other_placements);
  }
  if (!evicted.empty() || with_ttls > 0) {
    put_map(evicted);
  }
  if (with_ttls > 0) {
    put(with_ttls);
  }
  for (const auto& [id, group] : led) {
    if (group.ttls) {
      put(id.value(), group.ttls->keys.rows(), group.ttls->keys.sum(), group.ttls->hashes);
    }
  }
  return out;
}

std::optional<PlacementReport> PlacementReport::decode(ByteView bytes) {
  Reader reader(bytes);
  const auto each_partition = [&reader](const auto& read) {
    for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
      read(PartitionId(static_cast<PartitionId::rep>(reader.varint())));
    }
  };
  bool valid = reader.fixed<PeerOp>() == PeerOp::kPlacement;
  PlacementReport report;
  report.placement = reader.varint();
  report.can_serve = reader.varint() != 0;
  report.key_room = reader.varint();
  report.disk_room = reader.varint();
  each_partition([&](PartitionId id) {
    auto& group = report.led[id];
    group.leader = NodeId(static_cast<NodeId::rep>(reader.varint()));
    group.term = Term(reader.varint());
    group.applied = Index(reader.varint());
    group.bytes = reader.varint();
    group.key_bytes = reader.varint();
    group.keys = reader.varint();
    group.expiring_keys = reader.varint();
    group.fence = static_cast<std::int64_t>(reader.varint());
    group.flushed_at = static_cast<std::int64_t>(reader.varint());
    valid = raft::decode(reader.bytes(), group.config) && valid;
    group.old_libraries = reader.bytes();
  });
  each_partition([&](PartitionId id) { report.arriving[id] = reader.varint(); });
  each_partition([&](PartitionId id) { report.unready.push_back(id); });
  if (!reader.rest().empty()) {
    each_partition([&](PartitionId id) { report.other_placements[id] = reader.varint(); });
  }
  if (!reader.rest().empty()) {
    each_partition([&](PartitionId id) { report.evicted[id] = reader.varint(); });
  }
  if (!reader.rest().empty()) {
    each_partition([&](PartitionId id) {
      const auto keys = reader.varint();
      const auto sum = reader.varint();
      const GroupReport::Ttls ttls{Expiring(keys, sum), reader.varint()};
      const auto group = report.led.find(id);
      valid = valid && group != report.led.end();
      if (valid) {
        group->second.ttls = ttls;
      }
    });
  }
  return valid && reader.done() ? std::optional(std::move(report)) : std::nullopt;
}

}  // namespace kvorum::node
