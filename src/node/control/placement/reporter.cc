#include "node/control/placement/reporter.h"

#include <algorithm>

#include "kv/commands/scripts.h"
#include "kv/storage/table.h"
#include "node/base/version.h"
#include "node/replication/ordered/leadership/reconfigurer.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

bool is_still_applying(const Partition& partition) {
  return partition.residence() == Residence::kArriving &&
         (!partition.raft().leader() || partition.applied_config().placement == 0 ||
          partition.lag() > Reconfigurer::kMaxVoterLag || partition.loader() != nullptr);
}

// Without maxmemory, sizes can wait for the next periodic report.
bool differs_in_state(const PlacementReport& a, const PlacementReport& b, bool with_sizes) {
  const auto state = [with_sizes](const auto& entry) {
    const auto& group = entry.second;
    return std::tuple(std::tie(entry.first, group.term, group.config, group.fence, group.flushed_at,
                               group.feed_limit),
                      with_sizes ? group.bytes : 0);
  };
  return a.placement != b.placement || a.other_placements != b.other_placements ||
         a.unready != b.unready || (a.key_room == 0) != (b.key_room == 0) ||
         a.arriving.size() != b.arriving.size() ||
         !std::ranges::equal(a.led, b.led, {}, state, state);
}

}  // namespace

void PlacementReporter::report(const std::vector<const Keyspace*>& placed) {
  deps_.groups.forget_dropped();
  if (placed.empty()) {
    return;
  }
  auto own = collect(placed);
  if (!sender_.is_due() && !differs_in_state(own, sender_.last(), deps_.limit.is_on())) {
    return;
  }
  if (deps_.disk.is_low()) {
    own.disk_room = 0;
  } else if (const auto& usage = deps_.runtime.options().resource_usage) {
    own.disk_room = usage().disk_free.value_or(UINT64_MAX);
  }
  deps_.groups.on_report(deps_.runtime.self(), own);
  sender_.send(std::move(own));
}

bool PlacementReporter::has_reported_sizes(const std::vector<PartitionId>& ids) const {
  const auto& led = sender_.last().led;
  return std::ranges::all_of(ids, [&](PartitionId id) {
    const auto* const partition = deps_.partitions.find(id);
    const auto reported = led.find(id);
    return partition != nullptr && reported != led.end() &&
           reported->second.bytes == partition->logical_bytes();
  });
}

void PlacementReporter::on_message(const Query& query, PlacementReport report) {
  std::erase_if(report.led,
                [this](const auto& one) { return deps_.cluster.metadata.is_dropped(one.first); });
  deps_.evictions.on_report(query.from, report.evicted);
  deps_.groups.on_report(query.from, std::move(report));
}

PlacementReport PlacementReporter::collect(const std::vector<const Keyspace*>& placed) const {
  PlacementReport own;
  for (const auto* keyspace : placed) {
    auto& number = keyspace->id == KeyspaceId()
                       ? own.placement
                       : own.other_placements[keyspace->original_partition()];
    number = keyspace->placement.number;
  }
  own.evicted = deps_.evictions.as_leader();
  if (const auto limit = deps_.memory.key_limit(); limit != 0) {
    own.key_room = limit - std::min(limit, deps_.memory.key_bytes());
  }
  for (const auto& [id, partition] : deps_.partitions) {
    if (std::ranges::none_of(placed, [id = id](const Keyspace* one) { return one->has(id); })) {
      continue;
    }
    const auto& machine = partition->machine();
    if (partition->raft().role() == raft::Role::kLeader) {
      const auto& fence = machine.scripts().catalog_state();
      own.led[id] = {deps_.runtime.self(),
                     partition->raft().term(),
                     machine.applied(),
                     partition->applied_config(),
                     partition->logical_bytes(),
                     machine.key_bytes(),
                     machine.size(),
                     machine.table().deadlines().size(),
                     fence.revision,
                     fence.flushed_at};
      own.led[id].ttls = GroupReport::Ttls{machine.expiring(), machine.expiring_hashes()};
      own.led[id].feed_limit = partition->feed_limit();
      for (const auto& [name, library] : machine.scripts().libraries()) {
        put_bytes(own.led[id].old_libraries, name);
      }
    }
    if (partition->residence() == Residence::kArriving) {
      own.arriving[id] = partition->logical_bytes();
    }
    if (is_still_applying(*partition) || deps_.retirement.is_draining(*partition)) {
      own.unready.push_back(id);
    }
  }
  return own;
}

}  // namespace kvorum::node
