#include "sim/loads/backup/restored_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <vector>

#include "node/features/backup/restorer.h"
#include "sim/engine/chance.h"
#include "sim/invariants/zone_check.h"

namespace kvorum::sim {
namespace {

Options restored_options(const Options& original) {
  auto random = chance_of(original.seed, "restore");
  Options options;
  options.seed = random.next();
  options.nodes = 1 + static_cast<std::int64_t>(random.below(original.placed != 0 ? 6 : 4));
  options.placed = original.placed;
  options.forwarding = original.forwarding;
  options.preview = original.preview;
  options.zones = original.zones;
  options.password_ms = original.password_ms;
  options.partitions = original.partitions;
  options.max_value_kb = original.max_value_kb;
  options.memory_budget = random.chance(1, 3) ? 1 : 0;
  options.sync_ms = original.sync_ms;
  options.large_record_bytes = original.large_record_bytes;
  return options;
}

}  // namespace

RestoredCluster::RestoredCluster(const Cluster& original, const Trace::Sink& sink)
    : cluster_(restored_options(original.options()), sink, *this) {
  caller_.run_for(original.now().time_since_epoch());
  cluster_.trace().event(cluster_.now(), "restore", 0, cluster_.servers().size());
}

Result<void> RestoredCluster::fill_disks(const BackupFile& file) {
  std::vector<NodeId> members;
  std::map<NodeId, store::Store*> stores;
  for (auto& [id, server] : cluster_.servers()) {
    members.push_back(id);
    stores[id] = &server->store_for_restore();
  }
  node::Restorer restorer(members, stores);
  const auto add = [&](const node::BackupFrame& frame) { return restorer.add(frame); };
  return file.each_frame(add).and_then([&] { return restorer.finish(); }).transform([&] {
    cluster_.on_restored(file.table);
  });
}

void RestoredCluster::check_replicas(const BackupFile& file) {
  const auto nodes = cluster_.servers().size();
  for (const auto& [partition, digest] : file.digests) {
    std::size_t found = 0;
    for (const auto& [id, server] : cluster_.servers()) {
      const auto* machine = server->node().machine(partition);
      found += machine != nullptr && machine->digest() == digest ? 1 : 0;
    }
    const auto* placed = placed_keyspace(file.table, partition);
    const std::size_t replicas = placed != nullptr ? placed->placement.wanted_n : nodes;
    if (const auto wanted = std::min(replicas, nodes); found != wanted) {
      cluster_.fail(Failure::kSafety, "a restore serves the backup",
                    fmt::format("{} nodes instead of {} begin with the data of partition {}", found,
                                wanted, partition.value()));
    }
  }
}

void RestoredCluster::boot(const BackupFile& file) {
  if (const auto filled = fill_disks(file); !filled) {
    return cluster_.fail(Failure::kSafety, "a backup is intact", filled.error().detail);
  }
  for (const auto& [id, server] : cluster_.servers()) {
    cluster_.start(id);
  }
  check_replicas(file);
  const auto rests = [this] {
    return cluster_.members().version != 0 && cluster_.unrest().empty();
  };
  if (!caller_.run_until(30s, rests)) {
    cluster_.fail(Failure::kLiveness, "not converged", cluster_.unrest());
  }
  check_zones(caller_);
}

}  // namespace kvorum::sim
