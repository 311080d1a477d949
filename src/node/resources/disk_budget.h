// What a node accepts while its disk is short of space: votes and writes that free space always,
// the rest as long as it fits.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "dynamo/message.h"
#include "model/command.h"
#include "node/output.h"
#include "node/runtime.h"
#include "raft/message.h"
#include "store/store.h"

namespace kvorum::node {

class DiskBudget {
 public:
  explicit DiskBudget(Runtime& runtime) : runtime_(runtime) {}

  void on_space(const store::Space& space);
  bool is_low() const { return known_.low; }
  bool accepts(const Command& command) const;
  bool has_room(std::uint64_t bytes) const { return !known_.low || bytes <= known_.room; }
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
  // tidy: allow pure, because only the store reads it
  std::shared_ptr<std::atomic<int>> urgent_checkpoints_ = std::make_shared<std::atomic<int>>(0);
  Timer retry_{runtime_.timers()};
  Instant check_at_{};  // while space is not low; other timers wake the node often enough
};

}  // namespace kvorum::node
