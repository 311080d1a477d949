#include "sim/engine/slow_link.h"

#include <algorithm>

namespace kvorum::sim {
namespace {

// Deep, as in many routers: 400 ms at 10 Mbit/s.
constexpr std::size_t kLinkBufferBytes = 512 << 10;
constexpr std::size_t kLinkQueueBytes = 64 << 20;  // as net::ServerOptions::peer_queue_bytes

}  // namespace

void SlowLink::set_rate(std::int64_t bytes_per_second) {
  if (std::exchange(rate_, bytes_per_second) != bytes_per_second) {
    queue_.window().forget_rate();
    advance();
  }
}

bool SlowLink::send(wire::Route route, const Bytes& frames) {
  if (route.priority != wire::Priority::kUrgent && queue_.backlog() > kLinkQueueBytes) {
    return false;
  }
  queue_.add(route, [&frames](Bytes& out) {
    out.append(frames);
    return true;
  });
  advance();
  return true;
}

void SlowLink::reset() {
  queue_.reset();
  buffered_.clear();
  buffered_bytes_ = 0;
  delayed_.clear();
  retransmits_ = 0;
  advance();
}

void SlowLink::advance() {
  const auto now = events_.now();
  while (!delayed_.empty() && delayed_.front().first <= now) {
    auto first = std::move(delayed_.front().second);
    delayed_.pop_front();
    pass_on(std::move(first));
  }
  for (fill_buffers(); !buffered_.empty(); fill_buffers()) {
    const auto bytes = static_cast<std::int64_t>(buffered_.front().bytes);
    const auto end = rate_ == 0 ? now : first_began_ + Duration(1s) * bytes / rate_;
    if (end > now) {
      if (std::exchange(wake_at_, end) != end) {
        events_.at(end, [this] { advance(); });
      }
      break;
    }
    longest_wait_ = std::max(longest_wait_, first_began_ - buffered_.front().since);
    first_began_ = now;
    buffered_bytes_ -= buffered_.front().bytes;
    auto first = std::move(buffered_.front());
    buffered_.pop_front();
    transmit(std::move(first));
  }
  const auto state = queue_.state();
  most_bulk_ = std::max(most_bulk_, state.bulk_queued - state.bulk_sent);
  if (std::exchange(reported_, state) != state) {
    hooks_.report(state);
  }
}

void SlowLink::fill_buffers() {
  const auto now = events_.now();
  while (buffered_bytes_ < kLinkBufferBytes) {
    auto piece = queue_.take(now);
    if (!piece) {
      return;
    }
    if (std::exchange(frame_number_, queue_.frame_number()) != queue_.frame_number()) {
      frame_since_ = now;
    }
    first_began_ = buffered_.empty() ? now : first_began_;
    const auto bytes = piece->part.size() + piece->frames.size();
    buffered_bytes_ += bytes;
    buffered_.push_back({std::move(*piece), bytes, now, frame_since_});
  }
}

void SlowLink::transmit(Buffered buffered) {
  const auto delay = hooks_.draw_resend_delay(buffered.bytes);
  if (delay > Duration()) {
    ++retransmits_;
    events_.after(delay, [this] { advance(); });
  } else if (delayed_.empty()) {
    return pass_on(std::move(buffered));
  }
  delayed_.emplace_back(events_.now() + delay, std::move(buffered));
}

// A packet has whole frames, so a frame in parts travels with its last part.
void SlowLink::pass_on(Buffered buffered) {
  auto& piece = buffered.piece;
  if (piece.frames.empty()) {
    hooks_.on_arrival([this, since = buffered.frame_since] { hooks_.moving(since); });
  } else {
    hooks_.pass(piece.payload != nullptr ? Bytes(*piece.payload) : std::move(piece.frames));
  }
  if (piece.is_marked) {
    hooks_.on_arrival([this] {
      hooks_.on_return([this, is_late = hooks_.is_receiver_late()] {
        queue_.window().set_retransmits(retransmits_, events_.now());
        queue_.on_answer(is_late, events_.now());
        advance();
      });
    });
  }
}

}  // namespace kvorum::sim
