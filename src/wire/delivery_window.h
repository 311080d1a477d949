// How many bytes of long frames may be on their way over one link. The receiver answers a mark
// behind each piece, and the window follows the delivery rate that those answers show. It holds one
// round trip plus kQueueTime, so the link stays full and other frames wait little in its buffers.
// While TCP resends packets, it also holds what waits for them at the receiver.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/time.h"

namespace kvorum::wire {

class DeliveryWindow {
 public:
  static constexpr Duration kQueueTime = 50ms;
  static constexpr Duration kPieceTime = 10ms;
  static constexpr std::size_t kMinPieceBytes = std::size_t{16} << 10;

  bool is_open() const;
  std::size_t unanswered() const { return marks_.size(); }
  // What the link carries in that time. Empty before the first answer.
  std::optional<std::size_t> bytes_in(Duration time) const;
  std::size_t piece_bytes() const;

  void on_sent(std::size_t bytes, Instant now);
  // The oldest mark has been answered. Returns false if there is none.
  bool on_answer(Instant now);
  // The connection's count of resent packets. Call it before the answers that arrive with it.
  void set_retransmits(std::uint32_t total, Instant now);
  // Shrinks the window for the time without answers. Call it before sending.
  void expire(Instant now);
  // The link's rate may have changed.
  void forget_rate();

 private:
  static constexpr std::size_t kInitialBytes = std::size_t{128} << 10;

  struct Mark {
    Instant sent_at;
    std::size_t bytes = 0;      // of its piece
    std::size_t in_flight = 0;  // with its piece
  };

  // How long an answer may take. Requires round_trip_.
  Duration allowed_time() const;
  void set_lossy(bool is_lossy);
  void resize(const Mark& mark, Duration took);

  std::deque<Mark> marks_;  // unanswered
  std::size_t in_flight_ = 0;
  std::size_t bytes_ = kInitialBytes;
  std::optional<Duration> round_trip_;  // without a queue
  Instant round_trip_at_;
  Instant confirmed_at_;  // the size of the window, by an answer or by expire()
  std::uint32_t retransmits_ = 0;
  Instant retransmitted_at_ = Instant::min();
  bool is_lossy_ = false;
  // The link's own queue hides a longer round trip, so the window closes until the link is empty.
  bool is_draining_ = false;
};

}  // namespace kvorum::wire
