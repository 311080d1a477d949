#include "node/ordered/partitions.h"

#include <utility>

#include "model/meta.h"

namespace kvorum::node {

void Partitions::add(std::unique_ptr<Partition> partition) {
  const auto id = partition->id();
  group0_ = id == kMetaPartition ? partition.get() : group0_;
  all_.emplace(id, std::move(partition));
}

std::size_t Partitions::outbox_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [id, partition] : all_) {
    bytes += partition->outbox().bytes();
  }
  return bytes;
}

void Partitions::grant_scan_step(Instant now) {
  const auto due_at = [](const auto& one) { return one.second->integrity().scan().due_at(); };
  std::ranges::min_element(all_, {}, due_at)->second->integrity().scan().grant_step(now);
}

void Partitions::set_trust(const raft::Trust& trust) {
  for (const auto& [id, partition] : all_) {
    partition->raft().step(trust);
  }
}

std::size_t Partitions::memory_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [id, partition] : all_) {
    bytes += partition->memory_bytes();
  }
  return bytes;
}

void Partitions::fetch(Output& out) {
  for (const auto& [id, partition] : all_) {
    partition->fetch(out);
  }
}

bool Partitions::evict(std::size_t keys) {
  bool more = false;
  for (const auto& [id, partition] : all_) {
    more = partition->evict(keys) || more;
  }
  return more;
}

}  // namespace kvorum::node
