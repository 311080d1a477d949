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
// A lost packet delays all later answers by a round trip, and by another if its copy is lost too.
constexpr int kResendRoundTrips = 2;
// A window that shrank between two losses would stall at each of them.
constexpr int kLossMemoryRoundTrips = 16;
// Without answers, the window halves after so many round trips. Doubling it again takes one.
constexpr int kHalfLifeRoundTrips = 32;

std::size_t scaled_by(std::size_t bytes, Duration times, Duration over) {
  return static_cast<std::size_t>(static_cast<double>(bytes) * static_cast<double>(times.count()) /
                                  static_cast<double>(over.count()));
}

}  // namespace

bool DeliveryWindow::is_open() const {
  return marks_.empty() || KVORUM_MUTANT(kNoDeliveryWindow) ||
         (!is_draining_ && in_flight_ < bytes_ && marks_.size() < kMaxUnansweredMarks);
}

Duration DeliveryWindow::allowed_time() const {
  return *round_trip_ * (1 + (is_lossy_ ? kResendRoundTrips : 0)) + kQueueTime;
}

std::optional<std::size_t> DeliveryWindow::bytes_in(Duration time) const {
  return round_trip_ ? std::optional(scaled_by(bytes_, time, allowed_time())) : std::nullopt;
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
    const bool was_resent = round_trip_ && retransmitted_at_ > mark.sent_at;
    round_trip_ = was_resent ? std::min(took, *round_trip_) : took;
    round_trip_at_ = now;
  }
  set_lossy(now <= retransmitted_at_ + kLossMemoryRoundTrips * *round_trip_ + kQueueTime);
  confirmed_at_ = now;
  resize(mark, took);
  // With losses, TCP itself may be that slow, and draining would leave it idle.
  const bool is_stuck = !is_lossy_ && bytes_ == kMinWindowBytes && took > allowed_time();
  is_draining_ = is_draining_ || is_stuck || now - round_trip_at_ > kRoundTripLifetime;
  return true;
}

// The window keeps its rate.
void DeliveryWindow::set_lossy(bool is_lossy) {
  const auto before = allowed_time();
  if (std::exchange(is_lossy_, is_lossy) != is_lossy) {
    bytes_ =
        std::clamp(scaled_by(bytes_, allowed_time(), before), kMinWindowBytes, kMaxWindowBytes);
  }
}

// The link has delivered `mark.in_flight` in that time. While there is hardly a queue, it could
// have delivered more. One answer changes the window by at most its piece, so that neither a burst
// nor a pause of the receiver misleads it.
void DeliveryWindow::resize(const Mark& mark, Duration took) {
  const auto allowed = allowed_time();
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

// The total falls when a retransmission turns out to have been needless.
void DeliveryWindow::set_retransmits(std::uint32_t total, Instant now) {
  if (const auto before = std::exchange(retransmits_, total);
      before != total && !KVORUM_MUTANT(kLossIsQueue)) {
    retransmitted_at_ = total > before ? now : Instant::min();
  }
}

// The link may have slowed down meanwhile, and the whole window would then land in its buffers.
void DeliveryWindow::expire(Instant now) {
  const auto half_life = std::max(kHalfLifeRoundTrips * round_trip_.value_or(0s), kQueueTime);
  while (bytes_ > kInitialBytes && now - confirmed_at_ > half_life) {
    bytes_ = std::max(bytes_ / 2, kInitialBytes);
    confirmed_at_ += half_life;
  }
}

void DeliveryWindow::forget_rate() {
  bytes_ = kInitialBytes;
  round_trip_.reset();
}

}  // namespace kvorum::wire
