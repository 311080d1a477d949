// Divides the excess of a pool with placed partitions among their leaders, by how cold their keys
// are.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/cluster/report_sender.h"
#include "node/base/runtime.h"
#include "node/features/eviction/coldness.h"
#include "node/features/eviction/memory_pool.h"
#include "node/features/eviction/victim_sampler.h"

namespace kvorum::node {

class EvictionQuota {
 public:
  using Led = std::span<Partition* const>;  // the pool's partitions that this node leads

  EvictionQuota(Runtime& runtime, ClusterModule& cluster, const MemoryPool& pool);

  bool is_report_due() const;
  void report(const VictimSampler& sampler, Led led);
  void on_report(NodeId from, ColdnessReport report);

  // The part of the excess that this node has to free now, with keys up to max_worth().
  std::uint64_t own_excess(Led led, std::uint64_t excess);
  Worth max_worth() const { return share_.max_worth; }

 private:
  bool follows_coldness() const;
  // Forgets the reports of another policy, and notes whether the others cover all candidates.
  void check_reports();
  // Empty while it waits for reports.
  std::optional<EvictionShare> next_share(Led led, std::uint64_t excess);

  Runtime& runtime_;
  const MemoryPool& pool_;
  ReportSender<ColdnessReport> sender_;
  PeerReports<ColdnessReport> reports_;  // includes this node's
  std::optional<Instant> incomplete_since_;
  EvictionShare share_;
  std::uint64_t quota_ = 0;  // the bytes that the led partitions may keep
  Instant quota_until_ = Instant::min();
  std::size_t quota_partitions_ = 0;
};

}  // namespace kvorum::node
