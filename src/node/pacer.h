// Limits the rate of bulk transfers while the node serves clients: snapshots, catch-up from the
// log, repair and backups. A node without load transfers large chunks without pauses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "raft/raft.h"

namespace kvorum::node {

// Each receiver has its own rate. A peer receives at least kCatchUpFactor times the bytes that are
// appended to the logs meanwhile, so pacing never keeps it from catching up.
class Pacer final : public raft::CatchUpPace {
 public:
  static constexpr NodeId kBackup{};  // as a receiver; it has nothing to catch up with
  static constexpr std::size_t kSmallChunkBytes = std::size_t{32} << 10;
  static constexpr Duration kPause = 2ms;  // for each kSmallChunkBytes
  static constexpr std::size_t kCatchUpFactor = 4;
  static constexpr std::int64_t kBusyEvents = 20;  // requests and log writes in one interval

  void on_request() { ++events_; }
  // A request that belongs to a transfer is not load.
  void discount_request() { --events_; }
  void on_log_write(std::size_t bytes);
  // Decides whether the node counts as busy until the next call, 100 ms later.
  void end_interval(Instant now);
  bool is_busy() const { return busy_; }

  // When the receiver's next chunk may be read, and how large it may be.
  Instant ready_at(NodeId receiver) const;
  std::size_t chunk_bytes(NodeId receiver, std::size_t limit) const;
  std::size_t allowance(NodeId receiver, std::size_t limit, Instant now) const override {
    return now < ready_at(receiver) ? 0 : chunk_bytes(receiver, limit);
  }
  void on_chunk(NodeId receiver, std::size_t bytes, Instant now) override;

  std::uint64_t move_rate() const override { return move_rate_; }
  void set_move_rate(std::uint64_t rate) { move_rate_ = rate; }

 private:
  struct Receiver {
    Instant ready_at;
    std::size_t credit = 0;  // bytes that it may receive without a pause
    std::size_t unpaid = 0;  // bytes of the last chunk beyond the credit; as much ends the pause
  };

  std::size_t credit(NodeId receiver) const;

  std::int64_t events_ = 0;
  bool busy_ = false;
  std::uint64_t move_rate_ = 0;
  std::map<NodeId, Receiver> receivers_;  // of recent chunks
};

}  // namespace kvorum::node
