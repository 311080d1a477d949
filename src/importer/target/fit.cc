#include "importer/target/fit.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "kv/storage/table.h"
#include "node/base/resources/key_pressure.h"
#include "text/counts.h"
#include "text/units.h"

namespace kvorum::app::importer {
namespace {

// As in node/features/eviction/evictor.cc.
constexpr std::uint64_t kFitEvictionPercent = 98;
// A source may exceed its room by this fraction, as the scripts of a full queue may.
constexpr std::uint64_t kFitExcessDivisor = 10;
// Logs hold the newest writes a second time, until a checkpoint has them.
constexpr std::uint64_t kFitMaxLogBytes = std::uint64_t{512} << 20;
// What a busy node can store between two samples of its usage.
constexpr std::uint64_t kFitUnsampledBytes = std::uint64_t{256} << 20;

// A limit with a tenth to spare, in the syntax of Redis.
std::string limit_above(std::uint64_t bytes) {
  return fmt::format("{}mb", ((bytes + bytes / 10) >> 20) + 1);
}

bool would_evict(const Footprint& source, const Capacity& capacity) {
  const auto& [limit, policy, is_own, used, others, kept] = capacity.maxmemory;
  return policy.order != EvictionPolicy::Order::kNone &&
         (!policy.only_volatile || source.has_deadlines ||
          (others + kept > 0 && capacity.has_expiring_keys));
}

// What the destination can take before its writes are refused, or keys are evicted.
std::uint64_t room_under(const Capacity::Maxmemory& maxmemory, bool evicts) {
  const auto limit = maxmemory.limit < kv::Table::kKeyOverhead ? 0 : maxmemory.limit;
  const auto usable = evicts ? limit - limit / 100 * (100 - kFitEvictionPercent) : limit;
  return usable - std::min(usable, maxmemory.used_by_others + maxmemory.used_by_kept_keys);
}

std::unexpected<Error> maxmemory_refusal(const Footprint& source, const Capacity& capacity) {
  const auto& maxmemory = capacity.maxmemory;
  const auto kept = maxmemory.used_by_kept_keys;
  const auto bytes = source.total.bytes + kept;
  auto remedy = fmt::format("KV.KEYSPACE {} {} maxmemory={}", capacity.exists ? "ALTER" : "CREATE",
                            capacity.name, limit_above(bytes));
  auto limit =
      fmt::format("the maxmemory of {} is {} bytes", capacity.name, with_commas(maxmemory.limit));
  if (!maxmemory.is_own) {
    const auto shared = "CONFIG SET maxmemory " + limit_above(maxmemory.used_by_others + bytes);
    if (maxmemory.policy != EvictionPolicy()) {
      remedy += fmt::format(" maxmemory-policy={}", maxmemory.policy.name);
    }
    remedy = fmt::format("{} or {}", remedy, shared);
    limit = fmt::format("other databases use {} of the shared maxmemory of {} bytes",
                        with_commas(maxmemory.used_by_others), with_commas(maxmemory.limit));
  }
  return fail(
      ErrorCode::kConfig, "the source does not fit: it needs {} bytes{}, and {}{}; {} makes room",
      with_commas(source.total.bytes),
      kept == 0 ? "" : fmt::format(" beside the {} of the present keys", with_commas(kept)), limit,
      would_evict(source, capacity)
          ? fmt::format(", with eviction from {}% on", kFitEvictionPercent)
          : "",
      remedy);
}

struct NodeShare {
  Footprint::Size added;
  std::uint64_t present_keys = 0;
};

NodeShare share_of(const Capacity::Node& node, const Footprint& source, const Capacity& capacity) {
  if (capacity.placement.size() != source.partitions.size()) {
    const auto members = std::max<std::uint64_t>(capacity.members, 1);
    const auto replicas =
        capacity.leaderless_replicas != 0 ? capacity.leaderless_replicas : members;
    const auto part = [&](std::uint64_t all) {
      return all * std::min(replicas, members) / members;
    };
    const auto& [keys, bytes, key_memory] = source.total;
    return {{part(keys), part(bytes), part(key_memory)}, part(capacity.keys)};
  }
  NodeShare share;
  for (std::size_t i = 0; i < source.partitions.size(); ++i) {
    if (capacity.placement[i].nodes.contains(node.id)) {
      share.added.keys += source.partitions[i].keys;
      share.added.bytes += source.partitions[i].bytes;
      share.added.key_memory += source.partitions[i].key_memory;
      share.present_keys += capacity.placement[i].keys;
    }
  }
  return share;
}

// Only an ordered keyspace on all nodes takes the same everywhere. Otherwise this assumes that the
// present keys resemble the new ones.
std::uint64_t releasable_key_memory(const NodeShare& share, const Footprint& source,
                                    const Capacity& capacity) {
  if (capacity.leaderless_replicas != 0 && capacity.nodes.size() < capacity.members) {
    return 0;  // the tombstones stay until all replicas have seen them
  }
  if (capacity.key_memory && capacity.placement.empty() && capacity.leaderless_replicas == 0) {
    return *capacity.key_memory;
  }
  return share.present_keys *
         (source.total.key_memory / std::max<std::uint64_t>(source.total.keys, 1));
}

}  // namespace

Result<LastWrite> fit_maxmemory(const Footprint& source, const Capacity& capacity,
                                const FitRules& rules) {
  const auto& maxmemory = capacity.maxmemory;
  const auto bytes = source.total.bytes;
  const bool evicts = would_evict(source, capacity);
  if (maxmemory.limit == 0 || bytes == 0 || bytes < room_under(maxmemory, evicts)) {
    return LastWrite();
  }
  const bool was_within_limit =
      maxmemory.is_own && rules.original_limit != 0 && rules.original_limit <= maxmemory.limit;
  const auto room = room_under(maxmemory, false);
  if (room == 0 || !rules.may_exceed || (evicts && !was_within_limit)) {
    return maxmemory_refusal(source, capacity);
  }
  if (bytes < room) {
    return LastWrite();
  }
  const auto excess = bytes - room;
  if (excess < source.largest_string_bytes) {
    return LastWrite{.kind = LastWrite::Kind::kLargestString};
  }
  const auto largest = std::ranges::max_element(source.partitions, {}, &Footprint::Size::bytes);
  if ((was_within_limit || excess < std::max(source.largest_write, room / kFitExcessDivisor)) &&
      excess < largest->bytes && rules.may_use_transaction) {
    return LastWrite{LastWrite::Kind::kTransaction, room,
                     static_cast<std::size_t>(largest - source.partitions.begin())};
  }
  return maxmemory_refusal(source, capacity);
}

Result<void> fit_key_memory(const Footprint& source, const Capacity& capacity) {
  for (const auto& node : capacity.nodes) {
    const auto share = share_of(node, source, capacity);
    const auto others =
        node.key_memory - std::min(node.key_memory, releasable_key_memory(share, source, capacity));
    auto limit = node.key_memory_limit;
    const auto threshold = limit / 100 * kvorum::node::kKeyEvictionStartPercent;
    // Another keyspace evicts only if it is the largest when the node reaches the threshold.
    const bool evicts = (capacity.maxmemory.limit != 0 && would_evict(source, capacity)) ||
                        (capacity.has_other_cache && 2 * others >= threshold);
    if (!evicts && capacity.keys_of_largest_other > source.total.keys) {
      limit += limit / 10;  // the reserve of all but the largest keyspace
    }
    const auto needed = others + share.added.key_memory;
    if (limit != 0 && share.added.keys > 0 && (evicts ? needed >= threshold : needed > limit)) {
      return fail(
          ErrorCode::kConfig,
          "the source does not fit: its keys need about {} on node {}, whose memory for keys "
          "(key_memory_limit) is {}, of which other keys use {}{}; delete keys elsewhere, or "
          "give the node more memory",
          size_text(share.added.key_memory), node.id, size_text(node.key_memory_limit),
          size_text(others),
          evicts
              ? fmt::format(", with eviction from {}% on", kvorum::node::kKeyEvictionStartPercent)
              : "");
    }
  }
  return {};
}

Result<void> fit_disks(const Footprint& source, const Capacity& capacity) {
  for (const auto& node : capacity.nodes) {
    const auto bytes = share_of(node, source, capacity).added.bytes;
    const auto needed = bytes + std::min(bytes, kFitMaxLogBytes);
    const auto free = node.disk_free.value_or(UINT64_MAX);
    const auto room = node.is_disk_full ? 0 : free - std::min(free, capacity.disk_reserve);
    if (needed > room) {
      return fail(
          ErrorCode::kConfig,
          "the source does not fit: it needs about {} of disk space on node {}, which has {} "
          "above its reserve; free space there{}",
          size_text(needed), node.id, size_text(room),
          capacity.keys == 0 ? "" : ", if need be with FLUSHDB in the destination");
    }
  }
  return {};
}

bool needs_fresh_samples(const Footprint& source, const Capacity& capacity) {
  return std::ranges::any_of(capacity.nodes, [&](const Capacity::Node& node) {
    const auto keys = node.key_memory + capacity.key_memory.value_or(0) + source.total.key_memory;
    const auto disk = capacity.disk_reserve + source.total.bytes;
    return (node.key_memory_limit != 0 && 2 * keys + kFitUnsampledBytes > node.key_memory_limit) ||
           node.is_disk_full || node.disk_free.value_or(UINT64_MAX) < 4 * disk + kFitUnsampledBytes;
  });
}

bool fits_beside_present_keys(const Footprint& source, const Capacity& capacity) {
  const auto& maxmemory = capacity.maxmemory;
  const bool is_below_maxmemory =
      maxmemory.limit == 0 || maxmemory.used_by_destination == 0 ||
      maxmemory.used_by_destination + source.total.bytes < room_under(maxmemory, true);
  auto occupied = capacity;
  occupied.keep_present_keys();
  return is_below_maxmemory && fit_key_memory(source, occupied).has_value();
}

}  // namespace kvorum::app::importer
