#include "node/base/resources/key_pressure.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr std::uint64_t kKeyEvictionTargetPercent = 94;
// The smaller caches may keep so much of their growth together, so that an empty one works too.
constexpr std::uint64_t kCacheGrowthPercent = 2;
constexpr std::uint64_t kCacheSurplusPercent = 1;  // at which they wait on a full node

KeyAdmission admission_under(const KeyPressure& pressure, bool is_largest) {
  if (!pressure.is_full()) {
    return KeyAdmission::kOpen;
  }
  const auto excess = pressure.used - pressure.limit;
  const auto reserve = pressure.reserve();
  const auto allowed =
      is_largest || KVORUM_MUTANT(kKeyLimitRefusesAll) ? 0 : reserve + pressure.overshoot;
  if (excess < allowed) {
    return KeyAdmission::kOpen;
  }
  if (pressure.evicts || excess < allowed + pressure.surplus) {
    return KeyAdmission::kWait;
  }
  return KeyAdmission::kRefused;
}

}  // namespace

bool KeyPressure::is_largest(KeyspaceId keyspace) const {
  return std::ranges::find(largest, keyspace) != largest.end();
}

KeyAdmission KeyPressure::admission(KeyspaceId keyspace) const {
  const auto own = std::ranges::find(waiting, keyspace) != waiting.end() ? KeyAdmission::kWait
                                                                         : KeyAdmission::kOpen;
  return std::max(own, admission_under(*this, is_largest(keyspace)));
}

unsigned KeyPressure::workers_reserve_used(bool of_largest) const {
  const auto beyond_others = used - std::min(used, limit + reserve());
  return reserve_used(limit, std::max(beyond_others, of_largest ? overshoot : 0));
}

bool KeyPressure::has_same_effect(const KeyPressure& other) const {
  const auto is_same_for = [&](bool of_largest) {
    return admission_under(*this, of_largest) == admission_under(other, of_largest) &&
           (!is_full() ||
            workers_reserve_used(of_largest) / 10 == other.workers_reserve_used(of_largest) / 10);
  };
  return is_same_for(true) && is_same_for(false) &&
         (!is_full() ||
          (largest == other.largest && awaited == other.awaited && waiting == other.waiting));
}

void KeyAssessor::track_sizes(const KeyPressure& pressure, std::span<const KeyUsage> keyspaces) {
  const auto mark = pressure.limit / 100 * kKeyEvictionStartPercent;
  const auto beyond_mark = pressure.used - std::min(pressure.used, mark);
  const auto earlier = std::exchange(sizes_, {});
  for (const auto& [id, bytes, can_evict] : keyspaces) {
    const auto found = earlier.find(id);
    const auto before = found != earlier.end() ? found->second : Size{bytes};
    const auto growth = bytes - std::min(bytes, before.bytes - before.growth);
    sizes_[id] = {bytes, std::min(growth, beyond_mark), bytes < before.bytes};
  }
}

// A cache that needs less than an equal part of the allowance leaves the rest to the others.
std::map<KeyspaceId, std::uint64_t> KeyAssessor::surplus_of_caches(
    const KeyPressure& pressure, std::span<const KeyUsage> keyspaces) const {
  std::multimap<std::uint64_t, KeyspaceId> by_growth;
  for (const auto& one : keyspaces) {
    if (one.can_evict && !pressure.is_largest(one.keyspace)) {
      by_growth.emplace(sizes_.at(one.keyspace).growth, one.keyspace);
    }
  }
  std::map<KeyspaceId, std::uint64_t> surplus;
  auto allowance = pressure.limit / 100 * kCacheGrowthPercent;
  auto caches = by_growth.size();
  for (const auto& [growth, id] : by_growth) {
    const auto kept = std::min<std::uint64_t>(growth, allowance / caches--);
    allowance -= kept;
    if (growth > kept) {
      surplus[id] = growth - kept;
    }
  }
  return surplus;
}

KeyPressure KeyAssessor::assess(std::uint64_t limit, std::uint64_t used,
                                std::span<const KeyUsage> keyspaces, Instant now,
                                Duration max_wait) {
  KeyPressure pressure{.limit = limit, .used = used};
  if (keyspaces.empty()) {
    *this = {};
    return pressure;
  }
  const auto& largest = *std::ranges::max_element(keyspaces, {}, &KeyUsage::bytes);
  const auto within_limit = largest_bytes_ - overshoot_;
  overshoot_ = std::min({largest.bytes - std::min(largest.bytes, within_limit),
                         used - std::min(used, limit), pressure.reserve()});
  largest_bytes_ = largest.bytes;

  pressure.overshoot = overshoot_;
  pressure.evicts = largest.can_evict && !KVORUM_MUTANT(kKeyLimitNeverEvicts);
  pressure.largest = {largest.keyspace};
  // Otherwise two keyspaces of one size would take turns, and use up the reserve.
  for (const auto& other : keyspaces) {
    if (&other != &largest && !other.can_evict && other.bytes + overshoot_ >= largest.bytes) {
      pressure.largest.push_back(other.keyspace);
    }
  }

  track_sizes(pressure, keyspaces);
  const auto earlier = std::exchange(evictions_, {});
  // Returns false if it is stuck.
  const auto evict = [&](KeyspaceId id, std::uint64_t bytes) {
    const bool is_unchanged = pressure.is_full() && earlier.contains(id) && !sizes_[id].has_shrunk;
    evictions_[id] = {bytes, is_unchanged ? earlier.at(id).stuck_at : now + max_wait};
    return now < evictions_[id].stuck_at;
  };
  if (pressure.evicts && used >= limit / 100 * kKeyEvictionStartPercent) {
    pressure.evicts = evict(largest.keyspace, used - limit / 100 * kKeyEvictionTargetPercent);
  }
  if (pressure.evicts || KVORUM_MUTANT(kKeyLimitNeverEvicts)) {
    return pressure;
  }
  for (const auto& [id, bytes] : surplus_of_caches(pressure, keyspaces)) {
    if (evict(id, bytes) && pressure.is_full()) {
      pressure.waiting.push_back(id);
      pressure.surplus += bytes;
    }
  }
  if (pressure.surplus < limit / 100 * kCacheSurplusPercent && used >= limit + pressure.surplus) {
    pressure.waiting.clear();
    pressure.surplus = 0;
  }
  return pressure;
}

}  // namespace kvorum::node
