#include "store/table_pacer.h"

#include <algorithm>
#include <thread>

namespace kvorum::store {
namespace {

constexpr std::chrono::microseconds kBulkStep(150);
constexpr std::chrono::microseconds kLongestBulkStep(1000);  // the rest was spent waiting
constexpr std::chrono::milliseconds kLogIdleAfter(100);
// On an overloaded machine, a follower's catch-up pauses for most of a second between two writes
// (node/base/pacer.h). A compaction must not take that for idleness. No request waits for one.
constexpr std::chrono::milliseconds kLogIdleForCompactionAfter(2000);

}  // namespace

int TablePacer::sleep_of(Work work, Clock::time_point now) const {
  const auto idle_after = work == Work::kCompaction ? kLogIdleForCompactionAfter : kLogIdleAfter;
  const bool is_idle = now - log_written_.load() >= idle_after;
  return is_idle ? 0 : std::max(sleep_[static_cast<std::size_t>(work)].load(), 0);
}

void TablePacer::pause(Work work) const {
  thread_local Clock::time_point resumed;
  const auto now = Clock::now();
  if (now - resumed < kBulkStep) {
    return;
  }
  if (const int multiple = sleep_of(work, now); multiple > 0) {
    std::this_thread::sleep_for(multiple *
                                std::min<Clock::duration>(now - resumed, kLongestBulkStep));
  }
  resumed = Clock::now();
}

}  // namespace kvorum::store
