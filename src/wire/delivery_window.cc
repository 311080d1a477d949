#include "wire/delivery_window.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace kvorum::wire {
namespace {

constexpr std::size_t kMinWindowBytes = 2 * DeliveryWindow::kMinPieceBytes;
constexpr std::size_t kMaxWindowBytes = std::size_t{32} << 20;
// Their answers must fit into the receiver's socket.
constexpr std::size_t kMaxUnansweredMarks = 512;
constexpr Duration kRoundTripLifetime = 10s;

std::size_t scaled_by(std::size_t bytes, Duration times, Duration over) {
  return static_cast<std::size_t>(static_cast<double>(bytes) * static_cast<double>(times.count()) /
                                  static_cast<double>(over.count()));
}

}  // namespace

bool DeliveryWindow::is_open() const {
  return marks_.empty() || KVORUM_MUTANT(kNoDeliveryWindow) ||
         (!is_draining_ && in_flight_ < bytes_ && marks_.size() < kMaxUnansweredMarks);
}

std::optional<std::size_t> DeliveryWindow::bytes_in(Duration time) const {
  return round_trip_ ? std::optional(scaled_by(bytes_, time, *round_trip_ + kQueueTime))
                     : std::nullopt;
}

std::size_t DeliveryWindow::piece_bytes() const {
  return std::max(bytes_in(kPieceTime).value_or(0), kMinPieceBytes);
}

void DeliveryWindow::on_sent(std::size_t bytes, Instant now) {
  if (std::exchange(is_draining_, false)) {
    bytes_ = std::max(bytes_ / 2, kMinWindowBytes);  // all of it leaves at once
  } else if (marks_.empty() && round_trip_ && now - round_trip_at_ > kRoundTripLifetime) {
    forget_rate();
  }
  in_flight_ += bytes;
  marks_.push_back({now, bytes, in_flight_});
}

bool DeliveryWindow::on_answer(Instant now) {
  if (marks_.empty()) {
    return false;
  }
  const auto mark = marks_.front();
  marks_.pop_front();
  in_flight_ -= mark.bytes;
  const auto took = std::max<Duration>(now - mark.sent_at, std::chrono::microseconds(1));
  if (!round_trip_ || took <= *round_trip_ || mark.in_flight == mark.bytes) {
    round_trip_ = took;
    round_trip_at_ = now;
  }
  resize(mark, took);
  const bool is_stuck = bytes_ == kMinWindowBytes && took > *round_trip_ + kQueueTime;
  is_draining_ = is_draining_ || is_stuck || now - round_trip_at_ > kRoundTripLifetime;
  return true;
}

// The link has delivered `mark.in_flight` in that time. While there is hardly a queue, it could
// have delivered more. One answer changes the window by at most its piece, so that neither a burst
// nor a pause of the receiver misleads it.
void DeliveryWindow::resize(const Mark& mark, Duration took) {
  const auto allowed = *round_trip_ + kQueueTime;
  auto goal = scaled_by(mark.in_flight, allowed, took);
  if (took < allowed - kQueueTime / 2) {
    goal = std::max(goal, 2 * mark.in_flight);
  }
  if (goal > bytes_) {
    bytes_ = std::min({goal, bytes_ + mark.bytes, kMaxWindowBytes});
  } else if (took > allowed) {
    bytes_ = std::max({goal, bytes_ - std::min(bytes_, mark.bytes), kMinWindowBytes});
  }
}

void DeliveryWindow::forget_rate() {
  bytes_ = kInitialBytes;
  round_trip_.reset();
}

}  // namespace kvorum::wire
