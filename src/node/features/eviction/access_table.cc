#include "node/features/eviction/access_table.h"

#include <algorithm>
#include <chrono>
#include <tuple>

namespace kvorum::node {
namespace {

constexpr std::uint64_t kFrequencyLogFactor = 10;

}  // namespace

std::uint32_t AccessTable::tag_in(std::uint64_t hash) {
  return std::max<std::uint32_t>(1, static_cast<std::uint32_t>(hash >> (64 - kTagBits)));
}

void AccessTable::grow(Shard& shard) {
  Shard larger(std::max<std::size_t>(1, 2 * shard.size()));
  for (const auto& bucket : shard) {
    for (std::size_t way = 0; way < kWays; ++way) {
      if (bucket[way].tag != 0) {
        larger[bucket[way].tag & (larger.size() - 1)][way] = bucket[way];
      }
    }
  }
  shard = std::move(larger);
}

std::uint32_t AccessTable::ticks(Instant now) const {
  return static_cast<std::uint32_t>(std::max(now - started_, Duration()) / kResolution);
}

AccessTable::Access AccessTable::access_of(const Entry& entry, Instant now) const {
  const Duration idle = (ticks(now) - entry.used_at) * kResolution;
  const auto left = std::int64_t{entry.frequency} - idle / std::chrono::minutes(1);
  return {idle, static_cast<std::uint8_t>(std::max<std::int64_t>(left, 0))};
}

AccessTable::Entry& AccessTable::least_valuable(Bucket& bucket, Instant now) const {
  return *std::ranges::min_element(bucket, {}, [&](const Entry& entry) {
    const auto [idle, frequency] = access_of(entry, now);
    return std::tuple(entry.tag != 0, frequency, -idle);
  });
}

bool AccessTable::touch(std::uint64_t hash, Instant now) {
  auto& shard = shards_[hash % kShards];
  if (shard.size() < wanted_buckets_) {
    grow(shard);
  }
  const auto tag = tag_in(hash);
  auto& bucket = shard[tag & (shard.size() - 1)];
  auto* entry = std::ranges::find_if(bucket, [tag](const Entry& one) { return one.tag == tag; });
  std::uint8_t frequency = by_frequency_ ? kInitialFrequency : 0;
  if (entry == bucket.end()) {
    entry = &least_valuable(bucket, now);
  } else if (by_frequency_) {
    frequency = access_of(*entry, now).frequency;
    const auto above = static_cast<std::uint64_t>(std::max(frequency - kInitialFrequency, 0));
    if (frequency < UINT8_MAX && random_.chance(1, above * kFrequencyLogFactor + 1)) {
      ++frequency;
    }
  } else if (entry->used_at == ticks(now)) {
    return false;
  }
  *entry = {tag & ((1U << kTagBits) - 1), frequency, ticks(now)};
  return true;
}

void AccessTable::set(std::uint64_t hash, Access access, Instant now) {
  touch(hash, now);
  auto& shard = shards_[hash % kShards];
  const auto tag = tag_in(hash);
  for (auto& entry : shard[tag & (shard.size() - 1)]) {
    if (entry.tag == tag) {
      entry.frequency = access.frequency;
      entry.used_at = ticks(now) - static_cast<std::uint32_t>(access.idle / kResolution);
    }
  }
}

AccessTable::Access AccessTable::find(std::uint64_t hash, Instant now) const {
  const auto& shard = shards_[hash % kShards];
  const auto tag = tag_in(hash);
  if (!shard.empty()) {
    for (const auto& entry : shard[tag & (shard.size() - 1)]) {
      if (entry.tag == tag) {
        return access_of(entry, now);
      }
    }
  }
  // Unlike ticks(), this does not wrap, which would make the coldest keys seem just used.
  return {std::max(now - started_, Duration()) / kResolution * kResolution, 0};
}

}  // namespace kvorum::node
