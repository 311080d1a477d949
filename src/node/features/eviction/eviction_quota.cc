#include "node/features/eviction/eviction_quota.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kQuotaLife = 250ms;
constexpr Duration kColdnessLife = 1s;
// With kColdnessLife, longer than an election, and shorter than the default request timeout.
constexpr Duration kMaxColdnessWait = 1500ms;
constexpr std::uint64_t kReportFromPercent = 75;
constexpr std::size_t kColdnessSamples = 256;
constexpr double kWholeShare = 0.99;

}  // namespace

EvictionQuota::EvictionQuota(Runtime& runtime, ClusterModule& cluster, const MemoryPool& pool)
    : runtime_(runtime),
      pool_(pool),
      sender_(cluster, kQuotaLife),
      reports_(runtime, cluster.membership, kColdnessLife) {}

bool EvictionQuota::follows_coldness() const {
  return pool_.is_distributed() && pool_.by_partition().size() > 1 &&
         pool_.policy().order != EvictionPolicy::Order::kRandom && !KVORUM_MUTANT(kEvictBySize);
}

bool EvictionQuota::is_report_due() const {
  return sender_.is_due() && follows_coldness() && pool_.total().candidates > 0 &&
         pool_.total().bytes >= pool_.percent(kReportFromPercent);
}

void EvictionQuota::report(const VictimSampler& sampler, Led led) {
  if (sender_.due_at() + kColdnessLife < runtime_.now().mono) {
    incomplete_since_.reset();  // no report was expected meanwhile
  }
  sender_.start_interval();
  ColdnessReport own{pool_.id(), pool_.policy().name};
  for (auto* partition : led) {
    if (VictimSampler::can_sample(*partition)) {
      own.partitions.push_back(partition->id());
    }
  }
  if (!own.partitions.empty()) {
    std::vector<WorthClass> classes;
    for (const auto& one : sampler.sorted(pool_, led, kColdnessSamples)) {
      const auto bytes = one.partition->machine().table().logical_bytes(*one.row);
      classes.push_back({one.worth, one.weight * static_cast<double>(bytes)});
    }
    own.quantiles = worth_quantiles(classes);
    sender_.send(own);
    on_report(runtime_.self(), std::move(own));
  }
  check_reports();
}

void EvictionQuota::on_report(NodeId from, ColdnessReport report) {
  std::erase_if(report.partitions,
                [this](PartitionId id) { return !pool_.by_partition().contains(id); });
  std::ranges::sort(report.partitions);
  reports_.each([&](NodeId, auto& earlier) {  // their leader may have changed
    std::erase_if(earlier.report.partitions, [&](PartitionId id) {
      return std::ranges::binary_search(report.partitions, id);
    });
  });
  reports_.put(from, std::move(report));
}

void EvictionQuota::check_reports() {
  reports_.erase_if(
      [this](const auto& item) { return item.second.report.policy != pool_.policy().name; });
  std::size_t covered = 0;
  reports_.each([&](NodeId, const auto& received) {
    for (const auto id : received.report.partitions) {
      covered += pool_.usage_of(id).candidates;
    }
  });
  if (covered >= pool_.total().candidates) {
    incomplete_since_.reset();
  } else if (!incomplete_since_) {
    incomplete_since_ = runtime_.now().mono;
  }
}

std::optional<EvictionShare> EvictionQuota::next_share(Led led, std::uint64_t excess) {
  std::uint64_t all = 0;
  for (const auto& [id, usage] : pool_.by_partition()) {
    all += usage.evictable_bytes();
  }
  std::uint64_t own = 0;
  for (const auto* partition : led) {
    own += pool_.usage_of(partition->id()).evictable_bytes();
  }
  if (own == all || !follows_coldness()) {
    return EvictionShare{static_cast<double>(own) / std::max(static_cast<double>(all), 1.0)};
  }
  // The silent partitions may have the coldest keys, so others go only to let writes proceed.
  check_reports();
  if (incomplete_since_ && (pool_.total().bytes < pool_.bytes() ||
                            runtime_.now().mono - *incomplete_since_ < kMaxColdnessWait)) {
    return std::nullopt;
  }
  std::vector<WorthClass> classes;
  reports_.each([&](NodeId node, const auto& received) {
    const auto& quantiles = received.report.quantiles;
    double bytes = 0;  // as of now, because a burst of writes can multiply them
    for (const auto id : received.report.partitions) {
      bytes += static_cast<double>(pool_.usage_of(id).evictable_bytes());
    }
    const auto age_ms =
        pool_.policy().tracks_access() ? (runtime_.now().mono - received.arrived) / 1ms : 0;
    for (const auto worth : quantiles) {
      classes.push_back(
          {worth - age_ms, bytes / static_cast<double>(quantiles.size()), node == runtime_.self()});
    }
  });
  return share_of_coldest(std::move(classes), excess);
}

// The quota holds until the others have reported their evictions, or each node would free it all.
std::uint64_t EvictionQuota::own_excess(Led led, std::uint64_t excess) {
  MemoryPool::Usage own;
  for (const auto* partition : led) {
    own += pool_.usage_of(partition->id());
  }
  if (own.candidates == 0) {
    return 0;
  }
  if (quota_partitions_ != led.size() || runtime_.now().mono >= quota_until_) {
    const auto share = next_share(led, excess);
    if (!share) {
      return 0;
    }
    share_ = *share;
    const auto to_free = static_cast<std::uint64_t>(share_.part * static_cast<double>(excess)) + 1;
    quota_ = own.bytes - std::min(own.bytes, to_free);
    quota_until_ = runtime_.now().mono + kQuotaLife;
    quota_partitions_ = led.size();
  }
  if (share_.part >= kWholeShare) {
    return excess;
  }
  return share_.part > 0 ? std::min(excess, own.bytes - std::min(own.bytes, quota_)) : 0;
}

}  // namespace kvorum::node
