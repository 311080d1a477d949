// Limits the rate of bulk transfers while the node serves clients: snapshots, catch-up from the
// log, repair, backups and rewrites. A node without load transfers large chunks without pauses.
// Transfers slow down further while the event loop of this node or of their receiver is late.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "raft/raft.h"

namespace kvorum::node {

// Each receiver has its own rate. A peer receives at least kCatchUpFactor times the bytes that are
// appended to the logs meanwhile, or half of that while it is slowed down, so pacing never keeps it
// from catching up. A backup pauses at most as long as its last chunk took, so it works for at
// least half of the time.
class Pacer final : public raft::CatchUpPace {
 public:
  static constexpr NodeId kBackup{};  // as a receiver; it has nothing to catch up with
  static constexpr NodeId kRewrite{UINT32_MAX};
  static constexpr NodeId kLog{UINT32_MAX - 1};  // a follower of the history; it earns credit
  static constexpr std::size_t kSmallChunkBytes = std::size_t{32} << 10;
  static constexpr Duration kPause = 2ms;  // for each kSmallChunkBytes
  // A backup reads on another thread, so larger chunks cost the event loop little.
  static constexpr std::size_t kBackupChunkBytes = 4 * kSmallChunkBytes;
  static constexpr std::size_t kLogChunkBytes = 32 * kSmallChunkBytes;  // each needs a ReadIndex
  static constexpr std::size_t kCatchUpFactor = 4;
  static constexpr std::int64_t kBusyEvents = 20;   // requests and log writes in one interval
  static constexpr Duration kSampleInterval = 5ms;  // of on_timer_delay()
  // An idle loop fires a timer sooner. Any loop is held up now and then, also by the transfer
  // itself, so a loop counts as late only if that lasts for more than half of an interval.
  static constexpr Duration kLateDelay = std::chrono::microseconds(500);
  static constexpr int kMaxSlowdown = 16;
  static constexpr int kMaxOwnSlowdown = 4;  // requests may be waiting for that work

  void on_request() { ++events_; }
  // A request that belongs to a transfer is not load.
  void discount_request() { --events_; }
  void on_log_write(std::size_t bytes);
  // Decides whether the node counts as busy until the next call, 100 ms later.
  void end_interval(Instant now);
  bool is_busy() const { return busy_; }

  // The event loop's delay is measured only around transfers, from or to this node.
  bool needs_samples(Instant now) const { return busy_ && now < sample_until_; }
  void on_timer_delay(Duration delay);
  // Whether this node was busy and late in the last interval. Asking keeps the measurement going.
  bool is_late(Instant now);
  void set_peer_late(NodeId peer, bool is_late);
  // The factor on the pauses of checkpoints and loads. Asking keeps the measurement going.
  int own_slowdown(Instant now);
  // The factor on the pauses of the receiver that is slowed down most.
  int worst_slowdown() const;

  // When the receiver's next chunk may be read, and how large it may be.
  Instant ready_at(NodeId receiver) const;
  std::size_t chunk_bytes(NodeId receiver, std::size_t limit) const;
  std::size_t allowance(NodeId receiver, std::size_t limit, Instant now) const override {
    return now < ready_at(receiver) ? 0 : chunk_bytes(receiver, limit);
  }
  void on_chunk(NodeId receiver, std::size_t bytes, Instant now) override;
  // The bytes that it needs to keep up with the logs.
  std::size_t credit(NodeId receiver) const;

  std::uint64_t move_rate() const override { return move_rate_; }
  void set_move_rate(std::uint64_t rate) { move_rate_ = rate; }

 private:
  struct Receiver {
    Instant ready_at;
    std::size_t credit = 0;  // bytes that it may receive without a pause
    std::size_t unpaid = 0;  // bytes of the last chunk beyond the credit; as much ends the pause
  };

  // Doubles after each late interval, and recovers by one step after each other.
  struct Slowdown {
    bool is_late = false;
    int factor = 1;

    void end_interval() {
      factor = is_late ? std::min(2 * factor, kMaxSlowdown) : std::max(factor - 1, 1);
    }
  };

  int slowdown(NodeId receiver) const;
  bool is_paced(NodeId receiver) const { return busy_ || slowdown(receiver) > 1; }

  std::int64_t events_ = 0;
  bool busy_ = false;
  Instant sample_until_ = Instant::min();
  Duration late_{};     // the part of this interval whose samples were late
  Duration on_time_{};  // and the part whose samples were not
  Slowdown own_;
  std::map<NodeId, Slowdown> peers_;  // that were late recently
  std::uint64_t move_rate_ = 0;
  std::map<NodeId, Receiver> receivers_;  // of recent chunks
};

}  // namespace kvorum::node
