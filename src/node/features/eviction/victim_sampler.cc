#include "node/features/eviction/victim_sampler.h"

#include <algorithm>
#include <iterator>

#include "base/mutant.h"
#include "kv/storage/table.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxVisitedRows = 65536;  // deleted rows stay until the next checkpoint
constexpr Worth kWorthPerUse = Worth{1} << 48;  // more than any idle time in milliseconds

}  // namespace

bool VictimSampler::can_sample(Partition& partition) {
  return !partition.is_locked() && partition.raft().leader() &&
         !partition.integrity().quarantined();
}

std::vector<const kv::Row*> VictimSampler::sample(const EvictionPolicy& policy,
                                                  const Partition& partition,
                                                  std::size_t count) const {
  const auto& table = partition.machine().table();
  std::vector<const kv::Row*> rows;
  if (policy.only_volatile && !KVORUM_MUTANT(kEvictPersistent)) {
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
        return !row->gone() && !table.is_feed(row->key()) &&
               (position <= end || kv::Rows::position(kv::KeyRef(row->key())) < end);
      });
    }
  };
  collect(start, kv::Rows::kEnd);
  collect(0, start);
  return rows;
}

Worth VictimSampler::rate(const EvictionPolicy& policy, const Partition& partition,
                          const kv::Row& row) const {
  if (policy.tracks_access()) {
    const auto [idle, frequency] = access_.find(partition.id(), row.key());
    return frequency * kWorthPerUse - idle / 1ms;
  }
  if (policy.order == EvictionPolicy::Order::kTtl) {
    return partition.machine().table().deadline(row).value_or(WallMs()).value();
  }
  return static_cast<Worth>(runtime_.random().next());
}

std::vector<VictimSampler::Candidate> VictimSampler::sorted(const MemoryPool& pool,
                                                            std::span<Partition* const> partitions,
                                                            std::size_t count) const {
  std::size_t total = 0;
  for (const auto* partition : partitions) {
    total += pool.usage_of(partition->id()).candidates;
  }
  std::vector<Candidate> candidates;
  for (auto* partition : partitions) {
    const auto keys = pool.usage_of(partition->id()).candidates;
    if (keys == 0 || !can_sample(*partition)) {
      continue;
    }
    const auto rows = sample(pool.policy(), *partition, count * keys / std::max(total, keys) + 1);
    for (const auto* row : rows) {
      candidates.push_back({rate(pool.policy(), *partition, *row), partition, row,
                            static_cast<double>(keys) / static_cast<double>(rows.size())});
    }
  }
  std::ranges::stable_sort(candidates, {}, &Candidate::worth);
  return candidates;
}

}  // namespace kvorum::node
