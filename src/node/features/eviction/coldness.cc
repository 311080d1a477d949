#include "node/features/eviction/coldness.h"

#include <algorithm>

#include "model/keyspaces/eviction_policy.h"

namespace kvorum::node {
namespace {

// Of all evictable bytes. The samples say too little about a smaller part.
constexpr double kMinColdPart = 0.05;
// A leader may take its victims from so much more, because it chooses from a small sample.
constexpr double kToleratedPart = 0.2;
// Closer worths count as equal. A report's delay makes its keys seem warmer, so each leader of
// equally old keys would otherwise free the whole excess.
constexpr Worth kTiedWithinMs = 200;

double bytes_where(std::span<const WorthClass> classes, const auto& counts) {
  double sum = 0;
  for (const auto& one : classes) {
    sum += counts(one) ? one.bytes : 0;
  }
  return sum;
}

double bytes_of_all(std::span<const WorthClass> classes) {
  return bytes_where(classes, [](const WorthClass&) { return true; });
}

// The highest worth among so many of the coldest bytes.
Worth worth_at(std::span<const WorthClass> sorted, double bytes) {
  for (const auto& one : sorted) {
    bytes -= one.bytes;
    if (bytes <= 0) {
      return std::clamp(one.worth, -kMaxWorth, kMaxWorth);
    }
  }
  return kMaxWorth;
}

}  // namespace

bool ColdnessReport::normalize() {
  const auto named = parse_eviction_policy(policy);
  policy = named ? named->name : ByteView();
  for (auto& worth : quantiles) {
    worth = std::clamp(worth, -kMaxWorth, kMaxWorth);
  }
  return named && quantiles.size() <= kQuantiles;
}

std::vector<Worth> worth_quantiles(std::span<const WorthClass> classes) {
  const auto step = bytes_of_all(classes) / ColdnessReport::kQuantiles;
  std::vector<Worth> quantiles;
  for (std::size_t i = 0; step > 0 && i < ColdnessReport::kQuantiles; ++i) {
    quantiles.push_back(worth_at(classes, step * (static_cast<double>(i) + 0.5)));
  }
  return quantiles;
}

EvictionShare share_of_coldest(std::vector<WorthClass> classes, std::uint64_t excess) {
  std::erase_if(classes, [](const WorthClass& one) { return one.bytes < 1e-3; });
  if (std::ranges::all_of(classes, &WorthClass::is_own)) {
    return {classes.empty() ? 0.0 : 1.0};
  }
  std::ranges::stable_sort(classes, {}, &WorthClass::worth);
  const auto total = bytes_of_all(classes);
  const auto cold = std::clamp(static_cast<double>(excess), kMinColdPart * total, total);
  const auto edge = std::min(worth_at(classes, cold), classes.back().worth);
  const auto bytes_up_to = [&classes](Worth worth, bool only_own) {
    return bytes_where(
        classes, [=](const auto& one) { return one.worth <= worth && (one.is_own || !only_own); });
  };
  const auto below = bytes_up_to(edge - kTiedWithinMs, false);
  const auto own_below = bytes_up_to(edge - kTiedWithinMs, true);
  const auto tied = bytes_up_to(edge + kTiedWithinMs, false) - below;
  const auto own_tied = bytes_up_to(edge + kTiedWithinMs, true) - own_below;
  const auto own = own_below + (tied > 0 ? (cold - below) * own_tied / tied : 0);
  const auto tolerated = worth_at(classes, cold + kToleratedPart * total);
  return {std::clamp(own / cold, 0.0, 1.0),
          tolerated == kMaxWorth ? INT64_MAX : tolerated + kTiedWithinMs};
}

}  // namespace kvorum::node
