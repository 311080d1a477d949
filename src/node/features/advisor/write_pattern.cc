#include "node/features/advisor/write_pattern.h"

#include <algorithm>
#include <cmath>

namespace kvorum::node {
namespace {

// Data that was loaded before any node saw a read says nothing about the application.
StoredValues stores_since_first_read(const PrefixCounts& counts) {
  auto stores = counts.stores;
  for (const auto& load : counts.loads) {
    if (counts.first_read != WallMs() && load.ended > counts.first_read) {
      stores.add(load.stores);
    }
  }
  return stores;
}

// Whether sampling cannot explain that so many more writes than filled misses were seen.
bool exceeds_sampling_error(std::uint64_t surplus, const StoredValues& stores,
                            const PrefixCounts& counts) {
  constexpr double kStandardDeviations = 3;
  const auto real = [](std::uint64_t number) { return static_cast<double>(number); };
  const double read_weight = real(counts.compared_reads) / std::max(real(counts.samples), 1.0);
  const double variance = real(stores.all.variance) + real(counts.fills.variance) +
                          real(surplus) * std::max(read_weight - 1, 0.0);
  return real(surplus) > kStandardDeviations * std::sqrt(variance);
}

WritePattern pattern_of_likely_cache(const StoredValues& stores, const PrefixCounts& counts) {
  const auto& fills = counts.fills;
  // Clients that miss a key together overwrite it too, but at once, and each miss has its write.
  // A cart can be missed many times while it is empty.
  if (const auto late = std::min(counts.overwritten_samples, stores.late_overwrites); late > 0) {
    return {.rewrites = late};
  }
  const auto rewrites = 4 * stores.overwrites > stores.all.total
                            ? std::min(counts.overwritten_samples, stores.overwrites)
                            : 0;
  if (fills.variance == 0 && fills.total >= stores.all.total) {
    return {.rewrites = fills.total == stores.all.total ? 0 : rewrites};
  }
  constexpr std::uint64_t kMinFillSamples = 5;
  const bool may_have_tokens = counts.missed_reads > 0 && 4 * fills.total < 3 * stores.all.total;
  return {.is_unknown = fills.samples < kMinFillSamples || rewrites > 0 || may_have_tokens};
}

bool may_lack_reads(const PrefixCounts& counts, const Observations::Gaps& gaps) {
  return counts.followed_samples < counts.reads || gaps.last_skipped_read > counts.first_read;
}

}  // namespace

WritePattern write_pattern(const PrefixCounts& counts, const Observations::Gaps& gaps) {
  const auto stores = stores_since_first_read(counts);
  const auto& fills = counts.fills;
  const bool has_sampled_writes = gaps.last_skipped_write > counts.first_read;
  if (stores.all.total == 0 && fills.total == 0) {
    // Reads can show the effects of writes that were not sampled.
    return {.has_tokens = counts.missed_reads > 0,
            .rewrites = counts.overwritten_samples,
            .is_unknown = has_sampled_writes};
  }
  const auto surplus = stores.all.total - std::min(stores.all.total, fills.total);
  if (!exceeds_sampling_error(surplus, stores, counts)) {
    return pattern_of_likely_cache(stores, counts);
  }
  // A read on the leader misses nothing, but would after a failover. In a cache, reads come soon
  // after writes anyway, so a few writes without a miss are no such sign.
  const bool could_miss = counts.recent_reads > 0 && 10 * surplus > stores.all.total;
  const bool creates_without_miss = stores.all.total - stores.overwrites > fills.total;
  return {.has_tokens = creates_without_miss && (counts.missed_reads > 0 || could_miss),
          .rewrites = std::min(counts.overwritten_samples, stores.overwrites),
          .is_unknown = has_sampled_writes || may_lack_reads(counts, gaps)};
}

}  // namespace kvorum::node
