#include "node/eviction/coldness.h"

#include <algorithm>

#include "base/codec.h"
#include "model/eviction_policy.h"
#include "model/peer_command.h"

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

Bytes ColdnessReport::encode() const {
  Bytes ids;
  for (const auto id : partitions) {
    put_varint(ids, id.value());
  }
  Bytes worths;
  for (const auto worth : quantiles) {
    put_fixed(worths, static_cast<std::uint64_t>(worth));
  }
  return PeerCommand{.op = PeerOp::kColdness, .number = pool.value(), .args = {policy, ids, worths}}
      .encode();
}

std::optional<ColdnessReport> ColdnessReport::decode(ByteView bytes) {
  const auto command = PeerCommand::decode(PeerOp::kColdness, bytes);
  if (!command || command->args.size() != 3 ||
      command->args[2].size() > kQuantiles * sizeof(Worth)) {
    return std::nullopt;
  }
  const auto named = parse_eviction_policy(command->args[0]);
  if (!named) {
    return std::nullopt;
  }
  ColdnessReport report{PartitionId(static_cast<PartitionId::rep>(command->number)), named->name};
  Reader ids(command->args[1]);
  while (ids.ok() && !ids.rest().empty()) {
    report.partitions.emplace_back(static_cast<PartitionId::rep>(ids.varint()));
  }
  Reader worths(command->args[2]);
  while (worths.rest().size() >= sizeof(Worth)) {
    report.quantiles.push_back(
        std::clamp(static_cast<Worth>(worths.fixed<std::uint64_t>()), -kMaxWorth, kMaxWorth));
  }
  return ids.done() && worths.done() ? std::optional(std::move(report)) : std::nullopt;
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
