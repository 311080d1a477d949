// Keeps bulk work from delaying requests. Threads that write tables call pause() between small
// steps, and rest for a multiple of the CPU time that they have used. That limits their share of
// the processors and of the device. Low thread priorities would not do: on a busy machine such a
// thread starves, possibly while it holds a lock of RocksDB's.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace kvorum::store {

class TablePacer {
 public:
  using Clock = std::chrono::steady_clock;

  // Bulk work runs at full speed unless the log was written recently.
  void on_log_write(Clock::time_point now = Clock::now()) { log_written_ = now; }
  enum class Work : std::uint8_t { kCheckpoint, kFlush, kCompaction, kDeletion };
  static constexpr int kUsualSleep = 3;
  // The multiple for that kind of work. It is lowered while the work falls behind.
  void set_sleep(Work work, int multiple) { sleep_[static_cast<std::size_t>(work)] = multiple; }

  // 0 if the work runs at full speed now.
  int sleep_of(Work work, Clock::time_point now = Clock::now()) const;
  void pause(Work work) const;

  // The rest that one thread owes. Waiting for a processor or for the device counts as rest.
  class Account {
   public:
    // Takes the thread's CPU time so far, and returns how long it must sleep now.
    Clock::duration charge(Clock::time_point now, Clock::duration cpu_time, int multiple);

   private:
    Clock::time_point rests_until_;  // in the past if it has rested more than it had to
    Clock::duration cpu_time_{};
  };

  // For std::sort(): `less` with pauses. `count` must outlive the result.
  template <class Less, class Pause>
  static auto with_pauses(Less less, Pause pause, std::size_t& count) {
    return [less, pause, &count](const auto& a, const auto& b) {
      constexpr std::size_t kComparisonsPerStep = 1024;
      if (++count % kComparisonsPerStep == 0) {
        pause();
      }
      return less(a, b);
    };
  }

 private:
  std::atomic<Clock::time_point> log_written_ = Clock::time_point();
  std::array<std::atomic<int>, 4> sleep_{kUsualSleep, kUsualSleep, kUsualSleep, kUsualSleep};
};

}  // namespace kvorum::store
