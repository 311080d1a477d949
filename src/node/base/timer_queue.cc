#include "node/base/timer_queue.h"

#include <utility>

namespace kvorum::node {

void TimerQueue::fire_due(Instant now) {
  while (!heap_.empty() && heap_.front().at <= now) {
    auto& timer = *heap_.front().timer;
    remove(timer);
    timer.state_ = Timer::State::kFiring;
    timer.position_ = firing_.size();
    firing_.push_back(&timer);
  }
  for (auto* const timer : firing_) {
    if (timer != nullptr) {
      timer->state_ = Timer::State::kIdle;
      if (timer->callback_) {
        timer->callback_();
      }
    }
  }
  firing_.clear();
}

void TimerQueue::schedule(Timer& timer) {
  if (!timer.is_set()) {
    return remove(timer);
  }
  if (!timer.is_pending()) {
    remove(timer);
    timer.state_ = Timer::State::kQueued;
    timer.position_ = heap_.size();
    heap_.emplace_back();
  }
  place(timer.position_, {timer.at_, timer.order_, &timer});
}

void TimerQueue::remove(Timer& timer) {
  const auto state = std::exchange(timer.state_, Timer::State::kIdle);
  if (state == Timer::State::kFiring) {
    firing_[timer.position_] = nullptr;
  } else if (state == Timer::State::kQueued) {
    const auto last = heap_.back();
    heap_.pop_back();
    if (last.timer != &timer) {
      place(timer.position_, last);
    }
  }
}

void TimerQueue::place(std::size_t position, Slot slot) {
  while (position > 0 && slot < heap_[(position - 1) / 2]) {
    const auto parent = (position - 1) / 2;
    store(std::exchange(position, parent), heap_[parent]);
  }
  for (auto child = 2 * position + 1; child < heap_.size(); child = 2 * position + 1) {
    child += child + 1 < heap_.size() && heap_[child + 1] < heap_[child] ? 1 : 0;
    if (slot < heap_[child]) {
      break;
    }
    store(std::exchange(position, child), heap_[child]);
  }
  store(position, slot);
}

void TimerQueue::store(std::size_t position, Slot slot) {
  heap_[position] = slot;
  slot.timer->position_ = position;
}

}  // namespace kvorum::node
