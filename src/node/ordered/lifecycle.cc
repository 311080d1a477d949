#include "node/ordered/lifecycle.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "model/partitions.h"
#include "node/options.h"
#include "node/session/session.h"

namespace kvorum::node {

Result<void> PartitionLifecycle::open(PartitionId id, const store::Store& store) {
  if (deps_.partitions.find(id) != nullptr) {
    return {};
  }
  auto partition = std::make_unique<Partition>(id, deps_.partition_deps);
  const auto config =
      first_configuration(deps_.membership.founders(), deps_.metadata.keyspace_of(id));
  if (auto opened = partition->open(store, config, deps_.runtime.now()); !opened) {
    return opened;
  }
  deps_.partitions.add(std::move(partition));
  deps_.bootstrap.refresh_trust();
  return {};
}

Result<void> PartitionLifecycle::open_stored(const store::Store& store) {
  const auto stored = store.partitions();
  if (!stored) {
    return tl::unexpected(stored.error());
  }
  for (const auto id : *stored) {
    if (deps_.metadata.is_dropped(id)) {
      dropped_.push_back(id);
    } else if (!deps_.metadata.is_leaderless(id)) {
      if (auto opened = open(id, store); !opened) {
        return opened;
      }
    }
  }
  return {};
}

Result<void> PartitionLifecycle::open_cataloged(const store::Store& store) {
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (keyspace.leaderless()) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      if (auto added = open(id, store); !added) {
        return added;
      }
    }
  }
  deps_.bootstrap.refresh_trust();
  return {};
}

void PartitionLifecycle::close_dropped() {
  // A numbered database may have been dropped and created again, with new partitions.
  const auto uses_dropped = [this](const Pending& pending) {
    return deps_.metadata.is_dropped(pending.request->receipt().partition);
  };
  for (auto* session : deps_.sessions.select([&](const Session& one) {
         return deps_.metadata.keyspaces().find(one.keyspace) == nullptr ||
                std::any_of(one.queue.begin(), one.queue.end(), uses_dropped);
       })) {
    deps_.pipeline.on_keyspace_dropped(*session);
  }
  for (const auto& [id, partition] : deps_.partitions) {
    if (deps_.metadata.is_dropped(id)) {
      deps_.runtime.log(LogLevel::kInfo, fmt::format("partition {}: dropped", id.value()));
      partition->discard_keys();
      dropped_.push_back(id);
    }
  }
  for (const auto id : dropped_) {
    deps_.partitions.remove(id);
  }
}

void PartitionLifecycle::persist(store::Batch& batch) {
  for (const auto id : std::exchange(dropped_, {})) {
    batch.operations.push_back(store::DropPartition{id});
  }
}

}  // namespace kvorum::node
