// The node's one timer queue. A part that must act at some time owns a Timer, and the earliest of
// all timers decides when the node is woken.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/time.h"

namespace kvorum::node {

class Timer;

// Must outlive its timers.
class TimerQueue {
 public:
  // Instant::max() if no timer is pending.
  Instant next() const { return heap_.empty() ? Instant::max() : heap_.front().at; }
  // Fires the timers that are due, by time and then in the order of their construction. One that a
  // callback sets to `now` or earlier fires in the next call.
  void fire_due(Instant now);

 private:
  friend class Timer;

  struct Slot {
    Instant at;
    std::uint64_t order = 0;
    Timer* timer = nullptr;

    bool operator<(const Slot& other) const {
      return at != other.at ? at < other.at : order < other.order;
    }
  };

  void schedule(Timer& timer);
  void remove(Timer& timer);
  // Puts the slot at this position, or as far up or down from there as the heap order requires.
  void place(std::size_t position, Slot slot);
  void store(std::size_t position, Slot slot);

  std::vector<Slot> heap_;      // binary; each timer knows its position
  std::vector<Timer*> firing_;  // of the current fire_due(); null if cancelled meanwhile
  std::uint64_t constructed_ = 0;
};

class Timer {
 public:
  using Callback = std::function<void()>;

  // Without a callback, it only causes an event-loop iteration, in which its owner asks is_due().
  explicit Timer(TimerQueue& queue, Callback callback = {})
      : queue_(queue), callback_(std::move(callback)), order_(queue.constructed_++) {}
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() { cancel(); }

  // Replaces the time set before. Instant::max() cancels.
  void set(Instant at) {
    if (at != at_ || (at != Instant::max() && !is_pending())) {
      at_ = at;
      queue_.schedule(*this);
    }
  }
  void cancel() { set(Instant::max()); }

  // The time stays set after the timer has fired.
  Instant at() const { return at_; }
  bool is_set() const { return at_ != Instant::max(); }
  bool is_due(Instant now) const { return now >= at_; }
  // Set, and not fired yet.
  bool is_pending() const { return state_ == State::kQueued; }

 private:
  friend class TimerQueue;
  enum class State : std::uint8_t { kIdle, kQueued, kFiring };

  TimerQueue& queue_;
  Callback callback_;
  std::uint64_t order_;
  Instant at_ = Instant::max();
  State state_ = State::kIdle;
  std::size_t position_ = 0;  // in the heap, or among those firing
};

}  // namespace kvorum::node
