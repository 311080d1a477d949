// What a node accepts while its disk is short of space: votes and writes that free space always,
// the rest as long as it fits. While the disk has stalled, it accepts no writes of clients.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "dynamo/message.h"
#include "model/command.h"
#include "node/base/output.h"
#include "node/base/reserve.h"
#include "node/base/resources/disk_queue.h"
#include "node/base/resources/kept_log.h"
#include "node/base/resources/memory_plan.h"
#include "node/base/runtime.h"
#include "raft/message.h"
#include "store/store.h"

namespace kvorum::node {

class DiskBudget {
 public:
  explicit DiskBudget(Runtime& runtime);

  DiskQueue& queue() { return queue_; }
  const DiskQueue& queue() const { return queue_; }
  // Every 100 ms.
  void tick();
  // Without writes, a stall would go unnoticed.
  bool needs_probe() const { return needs_probe_; }
  store::Batch take_probe();

  void on_written(const WriteDone& written);
  void on_space(const store::Space& space);
  bool is_low() const { return known_.low; }
  // If not, it accepts every command.
  bool is_restricted() const { return is_restricted_; }
  bool accepts(const Command& command) const;
  // Whether space is low, and so many percent of the workers' reserve are used
  // (node/base/reserve.h).
  bool has_used(unsigned percent) const;
  // Returns whether the write fits, and counts it until the next measurement.
  bool take(const ReserveClaim& claim);
  // For a command that is not accepted.
  Error refusal() const;
  // Whether the logs may stay behind until the disk recovers.
  bool holds_up_logs() const { return has_dropped_entries_ || queue_.is_blocked(); }
  bool has_room(std::uint64_t bytes) const { return !known_.low || bytes <= known_.room; }
  // Whether so much can be added without space becoming low.
  bool can_spare(std::uint64_t bytes) const { return !known_.low && bytes <= spare_; }
  // Partitions are rewritten one at a time.
  SharedTotal& rewrites() { return rewrites_; }
  KeptLog& kept_log() { return kept_log_; }
  // Returns false if there is no room. A message without room is dropped as if the network had
  // lost it: its sender retries, and this node keeps voting.
  bool reserve(std::uint64_t bytes);
  bool reserve(const raft::Message& message);
  bool reserve(const dynamo::Message& message);

  // tidy: allow pure, because only the store reads it (store::Checkpoint)
  const std::shared_ptr<std::atomic<int>>& urgent_checkpoints() const {
    return urgent_checkpoints_;
  }

  // Has the disk checked from time to time, and more often while space is low.
  void drain(Output& out);

 private:
  Runtime& runtime_;
  store::Space known_;
  std::uint64_t spare_ = 0;
  SharedTotal rewrites_;
  KeptLog kept_log_;
  DiskQueue queue_;
  bool is_restricted_ = false;        // low or stalled
  bool has_dropped_entries_ = false;  // since space became low
  bool needs_probe_ = false;
  // tidy: allow pure, because only the store reads it
  std::shared_ptr<std::atomic<int>> urgent_checkpoints_ = std::make_shared<std::atomic<int>>(0);
  Timer retry_{runtime_.timers()};
  Instant check_at_{};  // while space is not low; other timers wake the node often enough
};

}  // namespace kvorum::node
