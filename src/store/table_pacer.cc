#include "store/table_pacer.h"

#include <algorithm>
#include <ctime>
#include <thread>
#include <utility>

namespace kvorum::store {
namespace {

constexpr std::chrono::microseconds kBulkStep(150);
constexpr std::chrono::microseconds kLongestBulkStep(1000);  // more was used while it was not paced
// About one wait for a busy processor. More would allow a long burst after an idle period.
constexpr std::chrono::milliseconds kMaxSavedRest(6);
constexpr std::chrono::milliseconds kLogIdleAfter(100);
// On an overloaded machine, a follower's catch-up pauses for most of a second between two writes
// (node/base/pacer.h). A compaction must not take that for idleness. No request waits for one.
constexpr std::chrono::milliseconds kLogIdleForCompactionAfter(2000);

std::chrono::nanoseconds thread_cpu_time() {
  timespec time = {};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

int TablePacer::sleep_of(Work work, Clock::time_point now) const {
  const auto idle_after = work == Work::kCompaction ? kLogIdleForCompactionAfter : kLogIdleAfter;
  const bool is_idle = now - log_written_.load() >= idle_after;
  return is_idle ? 0 : std::max(sleep_[static_cast<std::size_t>(work)].load(), 0);
}

TablePacer::Clock::duration TablePacer::Account::charge(Clock::time_point now,
                                                        Clock::duration cpu_time, int multiple) {
  const auto used =
      std::min<Clock::duration>(cpu_time - std::exchange(cpu_time_, cpu_time), kLongestBulkStep);
  rests_until_ = std::max(rests_until_, now - used - kMaxSavedRest) + (multiple + 1) * used;
  return std::max(rests_until_ - now, Clock::duration());
}

void TablePacer::pause(Work work) const {
  thread_local Clock::time_point resumed;
  thread_local Account account;
  const auto now = Clock::now();
  if (now - resumed < kBulkStep) {
    return;
  }
  if (const int multiple = sleep_of(work, now); multiple > 0) {
    std::this_thread::sleep_for(account.charge(now, thread_cpu_time(), multiple));
  }
  resumed = Clock::now();
}

}  // namespace kvorum::store
