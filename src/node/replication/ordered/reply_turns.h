// Reserves WorkMemory for a partition's writes whose replies may be large. Applying the log never
// waits, so such a write gets its turn before it is proposed, and keeps it until it has its reply.
//
// The size of a reply is then known only as an upper limit, such as a whole sorted set for a range
// of names. While the replies turn out to be short, the partition's writes share their turns.
#pragma once

#include <cstddef>
#include <memory>

#include "node/base/runtime.h"
#include "node/replication/ordered/pending_growth.h"
#include "node/replication/ordered/worker.h"

namespace kvorum::node {

class ReplyTurns {
 public:
  // It ends with the last write that refers to it, which must not outlive the partition.
  class Turn;

  ReplyTurns(Runtime& runtime, Worker& worker, const Outbox& outbox)
      : runtime_(runtime),
        worker_(worker),
        large_bytes_(worker.memory().small_write_bytes()),
        growth_(outbox, worker.memory().small_bytes() / kGrowthDivisor) {}

  PendingGrowth& growth() { return growth_; }
  bool is_large(std::size_t reply_bytes) const { return reply_bytes > large_bytes_; }
  // False if the last reply that had a turn was short.
  bool expects_large() const { return expects_large_; }
  void on_reply(std::size_t bytes) { expects_large_ = is_large(bytes); }

  // Whether the write may be proposed. If not, `conn` is woken to ask again with the same `turn`,
  // which is null at first.
  bool admit(std::shared_ptr<Turn>& turn, std::size_t reply_bytes, ConnId conn);
  // For a write that has to wait for something else first.
  static void pause(std::shared_ptr<Turn>& turn);
  static bool waits(const std::shared_ptr<Turn>& turn);
  // For a write that has timed out before its turn.
  static Error refusal();

 private:
  static constexpr std::size_t kGrowthDivisor = 16;  // of WorkMemory::small_bytes()

  Runtime& runtime_;
  Worker& worker_;
  const std::size_t large_bytes_;
  PendingGrowth growth_;
  std::weak_ptr<Turn> latest_;
  bool expects_large_ = true;
};

}  // namespace kvorum::node
