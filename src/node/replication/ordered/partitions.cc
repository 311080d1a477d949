#include "node/replication/ordered/partitions.h"

#include <utility>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

Partitions::Partitions() = default;
Partitions::~Partitions() = default;

void Partitions::add(std::unique_ptr<Partition> partition) {
  const auto id = partition->id();
  group0_ = id == kMetaPartition ? partition.get() : group0_;
  all_.emplace(id, std::move(partition));
  ++revision_;
}

void Partitions::remove(PartitionId id) {
  last_found_ = nullptr;
  const auto removed = all_.extract(id);  // so that its destructor cannot find it again
  revision_ += removed.empty() ? 0U : 1U;
}

Partition* Partitions::look_up(PartitionId id) const {
  const auto found = all_.find(id);
  last_id_ = id;
  last_found_ = found == all_.end() ? nullptr : found->second.get();
  return last_found_;
}

void Partitions::wake_after_apply(PartitionId id, ConnId conn) const {
  if (auto* const partition = find(id)) {
    partition->read_index().wait_applied(partition->machine().applied().next(), conn);
  }
}

std::optional<Instant> Partitions::recent_progress_of(PartitionId id) const {
  const auto* const partition = find(id);
  return partition != nullptr ? partition->progress().recent() : std::nullopt;
}

bool Partitions::on_progress(const Query& query) const {
  if (query.partitions.size() != 1) {
    return false;
  }
  auto* const partition = find(query.partitions.front());
  if (partition != nullptr && partition->raft().leader() == query.from) {
    partition->progress().on_report();
  }
  return true;
}

void Partitions::wake_all() const {
  for (const auto& [id, partition] : all_) {
    partition->wake();
  }
}

void Partitions::end_iteration() {
  lists_.ready.retain([](Partition& partition) { return partition.end_iteration(); });
}

std::size_t Partitions::outbox_bytes() const {
  std::size_t bytes = 0;
  ready().each([&bytes](Partition& partition) {
    const auto& outbox = partition.outbox();
    const auto first = outbox.runs().empty() ? 0 : outbox.runs().front().bytes->size();
    // One large transaction must not pause all other clients until it is applied.
    bytes += outbox.bytes() - (first > kMaxEntryBytes ? first : 0);
  });
  return bytes;
}

bool Partitions::take_metadata_repair() {
  const auto repairs = group0_->integrity().repairs();
  return std::exchange(metadata_repairs_, repairs) != repairs;
}

const raft::Raft& Partitions::raft() { return group0_->raft(); }
raft::Raft& Partitions::mutable_raft() { return group0_->mutable_raft(); }
const kv::Machine& Partitions::machine() const { return group0_->machine(); }
const LogClock& Partitions::clock() const { return group0_->clock(); }
Outbox& Partitions::outbox() { return group0_->outbox(); }
void Partitions::request_checkpoint() { group0_->request_checkpoint(); }
Index Partitions::durable_applied() const { return group0_->checkpointer().durable_applied(); }

void Partitions::set_trust(const raft::Trust& trust) {
  for (const auto& [id, partition] : all_) {
    partition->mutable_raft().step(trust);
  }
}

std::size_t Partitions::memory_bytes() const {
  auto bytes = lists_.memory.bytes();
  ready().each([&bytes](const Partition& partition) { bytes += partition.unrecorded_bytes(); });
  return bytes;
}

std::size_t Partitions::key_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [id, partition] : all_) {
    bytes += partition->key_bytes();
  }
  return bytes;
}

void Partitions::fetch(WorkMemory&, Output& out) {
  ready().each([&out](Partition& partition) { partition.fetch(out); });
}

bool Partitions::evict(std::size_t keys) {
  ready().each([](Partition& partition) { partition.mark_evictable(); });
  lists_.evictable.retain([keys](Partition& partition) { return partition.evict(keys); });
  return !lists_.evictable.empty();
}

}  // namespace kvorum::node
