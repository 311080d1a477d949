#include "node/eviction/evictor.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/checksum.h"
#include "base/mutant.h"
#include "kv/storage/table.h"
#include "node/ordered/partition.h"

namespace kvorum::node {
namespace {

// Eviction starts below the limit, so that writes rarely have to wait for it.
constexpr std::uint64_t kStartPercentBelow = 2;
constexpr std::uint64_t kStopPercentBelow = 3;
constexpr Duration kQuotaLife = 250ms;
constexpr std::size_t kMaxVictims = 1024;
constexpr std::size_t kSliceVictims = 128;      // chosen in one event-loop iteration
constexpr std::size_t kMaxVisitedRows = 65536;  // deleted rows stay until the next checkpoint
// In the outbox; no connection has this id.
constexpr ConnId kEvictionOwner(ConnId::rep{1} << 62);

}  // namespace

bool Evictor::evicts_from(PartitionId id) const {
  const auto* const deciding = partitions_.find(limit_.is_distributed() ? id : limit_.largest());
  return deciding != nullptr && deciding->raft().role() == raft::Role::kLeader;
}

MemoryLimit::Usage Evictor::own_usage() const {
  MemoryLimit::Usage own;
  for (const auto& [id, usage] : limit_.by_partition()) {
    if (evicts_from(id)) {
      own.bytes += usage.bytes;
      own.candidates += usage.candidates;
    }
  }
  return own;
}

// The quota holds until the others have reported their evictions, or each node would free it all.
std::uint64_t Evictor::own_excess(std::uint64_t excess) {
  if (!limit_.is_distributed()) {
    return evicts_from(limit_.largest()) ? excess : 0;
  }
  const auto own = own_usage();
  const auto led = static_cast<std::size_t>(std::ranges::count_if(
      limit_.by_partition(), [this](const auto& one) { return evicts_from(one.first); }));
  if (std::exchange(quota_partitions_, led) != led || runtime_.now().mono >= quota_until_) {
    double evictable = 0;  // estimated bytes
    double own_evictable = 0;
    for (const auto& [id, usage] : limit_.by_partition()) {
      const auto average = usage.bytes / std::max<std::size_t>(usage.keys, 1);
      const auto bytes = static_cast<double>(average * usage.candidates);
      evictable += bytes;
      own_evictable += evicts_from(id) ? bytes : 0;
    }
    const auto part = own_evictable / std::max(evictable, 1.0);
    quota_ =
        own.bytes -
        std::min(own.bytes, static_cast<std::uint64_t>(part * static_cast<double>(excess)) + 1);
    quota_until_ = runtime_.now().mono + kQuotaLife;
  }
  return own.candidates == 0 ? 0 : std::min(excess, own.bytes - std::min(own.bytes, quota_));
}

bool Evictor::is_batch_pending() {
  std::erase_if(pending_, [this](const auto& item) {
    auto* const partition = partitions_.find(item.first);
    return partition == nullptr || (partition->outbox().seals() != item.second &&
                                    !partition->outbox().first_of(kEvictionOwner));
  });
  return !pending_.empty();
}

std::vector<const kv::Row*> Evictor::sample(Partition& partition, std::size_t count) {
  const auto& table = partition.machine().table();
  std::vector<const kv::Row*> rows;
  if (limit_.policy().only_volatile && !KVORUM_MUTANT(kEvictPersistent)) {
    const auto& deadlines = table.deadlines();
    const auto step = std::max<std::size_t>(deadlines.size() / count, 1);
    for (auto at = runtime_.random().below(step); at < deadlines.size(); at += step) {
      rows.push_back(deadlines.row_at(at));
    }
    return rows;
  }
  // The order of the rows is that of their hashes, so any stretch is a random sample.
  const auto start = runtime_.random().below(kv::Rows::kEnd);
  std::size_t visited = 0;
  std::vector<const kv::Row*> bucket;
  const auto collect = [&](std::uint64_t position, std::uint64_t end) {
    while (position < end && rows.size() < count && visited < kMaxVisitedRows) {
      bucket.clear();
      table.rows().next_bucket(position, bucket);
      visited += bucket.size();
      std::ranges::copy_if(bucket, std::back_inserter(rows), [&](const kv::Row* row) {
        return !row->gone() &&
               (position <= end || kv::Rows::position(kv::KeyRef(row->key())) < end);
      });
    }
  };
  collect(start, kv::Rows::kEnd);
  collect(0, start);
  return rows;
}

Evictor::Candidate Evictor::rate(Partition& partition, const kv::Row& row) {
  Candidate candidate{{}, &partition, &row};
  if (limit_.policy().tracks_access()) {
    const auto [idle, frequency] = access_.find(partition.id(), row.key());
    candidate.worth = {frequency, -idle.count()};
  } else if (limit_.policy().order == EvictionPolicy::Order::kTtl) {
    candidate.worth.first = partition.machine().table().deadline(row).value_or(WallMs()).value();
  } else {
    candidate.worth.first = static_cast<std::int64_t>(runtime_.random().next());
  }
  return candidate;
}

std::vector<Evictor::Candidate> Evictor::sorted_candidates(std::size_t victims) {
  const auto total = own_usage().candidates;
  std::vector<Candidate> candidates;
  for (const auto& [id, usage] : limit_.by_partition()) {
    auto* const replica = partitions_.find(id);
    if (replica == nullptr || !evicts_from(id)) {
      continue;
    }
    auto& partition = *replica;
    if (usage.candidates > 0 && !partition.is_locked() && partition.raft().leader() &&
        !partition.integrity().quarantined()) {
      const auto share = victims * kSamplesPerVictim * usage.candidates / total + 1;
      for (const auto* row : sample(partition, share)) {
        candidates.push_back(rate(partition, *row));
      }
    }
  }
  std::ranges::stable_sort(candidates, {}, &Candidate::worth);
  return candidates;
}

void Evictor::propose_slice() {
  auto wanted = std::min(batch_.victims, kSliceVictims);
  batch_.victims -= wanted;
  for (const auto& [worth, partition, row] : sorted_candidates(wanted)) {
    if (wanted == 0 || batch_.bytes == 0) {
      break;
    }
    if (!batch_.chosen.emplace(partition->id(), checksum(row->key())).second) {
      continue;
    }
    auto& outbox = partition->outbox();
    // A key that is written before this is applied has another version, and stays.
    outbox.push({.op = Op::kDel,
                 .flags = kIfVersion | kEvicts,
                 .number2 = static_cast<std::int64_t>(row->version().packed),
                 .args = {row->key()}},
                kEvictionOwner);
    pending_[partition->id()] = outbox.seals();
    const std::uint64_t freed = partition->machine().table().logical_bytes(*row);
    batch_.bytes -= std::min(batch_.bytes, freed);
    --wanted;
  }
  if (wanted > 0 || batch_.bytes == 0) {
    batch_.victims = 0;
  }
}

void Evictor::drain() {
  const auto& total = limit_.total();
  const auto below_limit = [this](std::uint64_t percent) {
    return limit_.bytes() - limit_.bytes() / 100 * percent;
  };
  const bool begins = batch_.victims == 0;
  const bool rests = limit_.bytes() == 0 || total.candidates == 0 ||
                     total.bytes < below_limit(begins ? kStartPercentBelow : kStopPercentBelow) ||
                     (begins && is_batch_pending());
  const auto excess = rests ? 0 : own_excess(total.bytes - below_limit(kStopPercentBelow) + 1);
  if (excess == 0) {
    batch_.victims = 0;
    return;
  }

  if (begins) {
    batch_ = {std::min<std::size_t>(excess / (total.bytes / total.keys) + 1, kMaxVictims), excess};
  }
  batch_.bytes = std::min(batch_.bytes, excess);
  propose_slice();
  if (batch_.victims > 0) {
    runtime_.continue_at_once();
  }
}

void Evictor::before_write(PartitionId id, const Command& command, const kv::Table& table) {
  if (command.op == Op::kDel && command.has(kEvicts)) {
    const auto* const row = table.find(command.args[0]);
    const auto chosen = static_cast<std::uint64_t>(command.number2);
    if (row != nullptr && row->version().packed == chosen) {
      counter_.on_applied(id);
    }
  }
}

}  // namespace kvorum::node
