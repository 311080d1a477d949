// How cold the eviction candidates of each leader are, and which share of an excess follows.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/cluster/peer_command.h"

namespace kvorum::node {

// The key with the lowest is evicted first. All nodes use the same scale for a policy.
using Worth = std::int64_t;
// Reports stay within plus and minus this, so that sums do not overflow.
inline constexpr Worth kMaxWorth = Worth{1} << 62;

struct ColdnessReport {
  static constexpr PeerOp kOp = PeerOp::kColdness;
  static constexpr std::size_t kQuantiles = 64;

  PartitionId pool;
  ByteView policy;  // a literal
  std::vector<PartitionId> partitions = {};
  // Each stands for an equal part of their evictable bytes. Empty without candidates.
  std::vector<Worth> quantiles = {};

  // Makes a decoded report independent of its input. Returns false if it is invalid.
  bool normalize();
  static void each_field(auto& self, auto& field) {
    field.command_header(self.pool);
    field.arguments(
        self.policy, [&] { field.rest(self.partitions); },
        [&] { field.fixed_rest(self.quantiles); });
    field.on_decoded(self, [&](auto& report) { field.require(report.normalize()); });
  }
};

// So many bytes of a pool have about this worth.
struct WorthClass {
  Worth worth = 0;
  double bytes = 0;
  bool is_own = true;  // this node leads their partition
};

// The classes must be sorted by worth.
std::vector<Worth> worth_quantiles(std::span<const WorthClass> classes);

struct EvictionShare {
  double part = 0;              // of the excess
  Worth max_worth = INT64_MAX;  // other nodes have enough colder keys than this
};

EvictionShare share_of_coldest(std::vector<WorthClass> classes, std::uint64_t excess);

}  // namespace kvorum::node
