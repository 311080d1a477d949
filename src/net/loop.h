// The event loop of one node: input is taken as it comes, its effects leave together once per turn.
#pragma once

#include <time.h>

#include <atomic>
#include <boost/asio/post.hpp>
#include <functional>
#include <mutex>
#include <utility>

#include "base/scaled_clock.h"
#include "base/time.h"
#include "net/iteration_meter.h"
#include "net/socket.h"

namespace kvorum::net {

class Loop {
 public:
  asio::io_context& io() { return io_; }

  void on_turn(std::function<void()> turn) { turn_ = std::move(turn); }

  // Something was fed to the node: one turn follows, behind every handler that is ready by now, so
  // that all input that is there goes into the same batch.
  void schedule_turn() {
    if (!scheduled_) {
      scheduled_ = true;
      meter_.begin(boot_time());
      asio::post(io_, [this] {
        scheduled_ = false;
        turn_();
        const auto end = boot_time();
        meter_.end(end, thread_cpu_time);
        if (scheduled_) {
          meter_.begin(end);
        }
      });
    }
  }
  // It counts from schedule_turn() on, so a handler that can take long calls that first.
  IterationMeter& meter() { return meter_; }

  // Monotonic time goes on while the machine sleeps: log time and leases run by it. Asio's timers
  // do not, so they are set with expires_after().
  //
  // Nodes derive the age of a message from the difference of the two clocks. If that has changed,
  // the thread may have been preempted between its readings, so they are repeated.
  static Now now() {
    static thread_local Duration usual_difference{};
    while (true) {
      const auto wall = std::chrono::system_clock::now().time_since_epoch();
      const auto mono = boot_time();
      const auto difference = wall - mono.time_since_epoch();
      const auto change = difference - std::exchange(usual_difference, difference);
      if (std::chrono::abs(change) <= kMaxReadingGap) [[likely]] {
        return {is_scaled_ ? scaled_time(mono) : mono, WallMs((wall + skew_.load()) / 1ms)};
      }
    }
  }
  // The process's wall clock is so much ahead from now on (KV.FAULT clock).
  static void skew(Duration ahead) { skew_ = ahead; }
  // The process's monotonic clock runs at this rate from now on (KV.FAULT rate).
  static void set_clock_rate(std::uint32_t percent) {
    if (is_scaled_ || percent != ScaledClock::kFullRate) {
      const std::scoped_lock lock(scaled_mutex_);
      scaled_.set_rate(percent, boot_time());
      is_scaled_ = true;
    }
  }

 private:
  static Instant boot_time() {
    timespec time{};
    clock_gettime(CLOCK_BOOTTIME, &time);
    return Instant(std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec));
  }
  static Duration thread_cpu_time() {
    timespec time{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
  }
  [[gnu::cold]] static Instant scaled_time(Instant mono) {
    const std::scoped_lock lock(scaled_mutex_);
    return scaled_.at(mono);
  }

  static constexpr int kOneThread = 1;
  static constexpr Duration kMaxReadingGap = std::chrono::microseconds(200);
  static inline std::atomic<Duration> skew_ = Duration();
  static inline std::atomic<bool> is_scaled_ = false;
  static inline std::mutex scaled_mutex_;
  static inline ScaledClock scaled_;

  asio::io_context io_{kOneThread};
  std::function<void()> turn_;
  bool scheduled_ = false;
  IterationMeter meter_;
};

}  // namespace kvorum::net
