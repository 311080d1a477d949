#include "node/features/admission/key_monitor.h"

#include <algorithm>
#include <vector>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// A measurement visits every partition, so the next is due only when the limit could be reached.
constexpr Duration kMinKeyMeasurePause = 5ms;
constexpr Duration kMaxKeyMeasurePause = 100ms;
constexpr std::uint64_t kMaxKeyBytesPerMs = std::uint64_t{1} << 20;
constexpr Duration kKeyReportInterval = 500ms;
constexpr Duration kKeyReportLife = 6 * kKeyReportInterval;

}  // namespace

KeyMonitor::KeyMonitor(const Deps& deps)
    : deps_(deps),
      sender_(deps.cluster, kKeyReportInterval),
      reports_(deps.runtime, deps.cluster.membership, kKeyReportLife) {}

void KeyMonitor::refresh() {
  const auto now = deps_.runtime.now().mono;
  measure();
  auto pause = kMaxKeyMeasurePause;
  if (own_.limit != 0) {
    const auto mark = own_.limit - own_.reserve();
    const auto ms = (mark - std::min(mark, own_.used)) / kMaxKeyBytesPerMs;
    pause = std::clamp<Duration>(1ms * static_cast<std::int64_t>(ms), kMinKeyMeasurePause, pause);
  }
  refresh_at_ = now + pause;
  is_near_limit_ = own_.is_half_full();
  evict();
  report();

  full_.clear();
  if (own_.is_full()) {
    full_[deps_.runtime.self()] = own_;
  }
  for (const auto node : deps_.cluster.membership.connected_nodes()) {
    if (auto pressure = pressure_of(node); pressure.is_full() &&
                                           !deps_.cluster.peer_health.has_stalled_disk(node) &&
                                           !KVORUM_MUTANT(kKeyLimitIgnoresPeers)) {
      full_[node] = std::move(pressure);
    }
  }
}

// The size of all data is cheaper to obtain, and usually shows that the limit is far away.
void KeyMonitor::measure() {
  own_ = {.limit = deps_.memory.key_limit(), .used = deps_.memory.used()};
  const auto& table = deps_.cluster.metadata.keyspaces();
  if (own_.limit != 0 &&
      own_.used + deps_.partitions.partitions() * empty_ordered_bytes_ >= own_.limit / 4) {
    own_.used = deps_.memory.key_bytes();
  }
  std::vector<KeyUsage> usage;
  if (own_.is_half_full()) {
    for (const auto& keyspace : table.keyspaces) {
      usage.push_back({keyspace.id, bytes_of(keyspace.id),
                       !keyspace.leaderless() && deps_.eviction.limit.can_evict(keyspace.id)});
    }
  }
  own_ = assessor_.assess(own_.limit, own_.used, usage, deps_.runtime.now().mono,
                          deps_.runtime.options().request_timeout / 5 * 4);
  if (!own_.largest.empty()) {
    own_.awaited = awaited_by(*table.find(own_.largest.front()));
  }
}

// All replicas may be full, and each chooses its own victims. So a batch frees only a part, and the
// next one follows if that was too little.
void KeyMonitor::evict() {
  for (const auto& [id, eviction] : assessor_.evictions()) {
    const auto nodes = deps_.cluster.membership.connected_nodes().size() + 1;
    deps_.eviction.evictor.free_keys(id, eviction.bytes / nodes);
    deps_.runtime.continue_at_once();
  }
}

std::uint64_t KeyMonitor::bytes_of(KeyspaceId keyspace) const {
  const auto* found = deps_.cluster.metadata.keyspaces().find(keyspace);
  if (found == nullptr) {
    return 0;
  }
  std::uint64_t bytes = 0;
  for (const auto id : partitions_of(*found)) {
    if (const auto* partition = deps_.partitions.find(id)) {
      bytes += partition->key_bytes() - empty_ordered_bytes_;
    } else if (const auto* table = deps_.leaderless.core().table(id)) {
      bytes += table->key_bytes() - empty_leaderless_bytes_;
    }
  }
  return bytes;
}

bool KeyMonitor::has_replica(NodeId node, const Keyspace& keyspace, PartitionId id) const {
  const auto& placement = keyspace.placement;
  if (placement.replicas.empty()) {
    return !keyspace.leaderless() ||
           has_node(keyspace.replicas(id, deps_.cluster.membership.founders()), node);
  }
  return placement.residence(keyspace.ordinal(id), node) != Residence::kNone;
}

// A record is dropped only when every replica that is not fenced has seen it. Expired records are
// not counted separately, so a partition qualifies if a tenth of its records are deleted or have a
// TTL.
NodeId KeyMonitor::awaited_by(const Keyspace& keyspace) const {
  if (!keyspace.leaderless()) {
    return {};
  }
  for (const auto& [node, replica] : deps_.cluster.metadata.replicas()) {
    const auto& health = deps_.cluster.peer_health;
    if (replica.fenced || (health.answers(node) && !health.has_stalled_disk(node))) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      const auto* table = deps_.leaderless.core().table(id);
      if (table != nullptr && has_replica(node, keyspace, id) &&
          table->tombstones() + table->expiring().rows() > table->rows() / 10) {
        return node;
      }
    }
  }
  return {};
}

void KeyMonitor::report() {
  const auto& sent = sender_.last();
  const bool is_due = own_.is_half_full() ? sender_.is_due() : sent.is_half_full();
  if (is_due || !own_.has_same_effect(sent)) {
    sender_.send(own_);
  }
}

void KeyMonitor::on_message(const Query& query, KeyPressure pressure) {
  const auto* earlier = reports_.find(query.from);
  if (!pressure.has_same_effect(earlier != nullptr ? *earlier : KeyPressure())) {
    refresh_at_ = Instant::min();
  }
  reports_.put(query.from, std::move(pressure));
}

KeyPressure KeyMonitor::pressure_of(NodeId node) const {
  if (node == deps_.runtime.self()) {
    auto current = own_;
    current.limit = deps_.memory.key_limit();
    current.used = deps_.memory.key_bytes();
    return current;
  }
  if (const auto* report = reports_.find(node)) {
    return *report;
  }
  return {.limit = deps_.cluster.membership.peers().at(node).hello.key_memory_limit};
}

}  // namespace kvorum::node
