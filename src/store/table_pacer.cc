#include "store/table_pacer.h"

#include <algorithm>
#include <thread>

namespace kvorum::store {
namespace {

constexpr std::chrono::microseconds kBulkStep(150);
constexpr std::chrono::microseconds kLongestBulkStep(1000);  // the rest was spent waiting
constexpr std::chrono::milliseconds kLogIdleAfter(100);

}  // namespace

int TablePacer::sleep_of(Work work) const {
  const bool is_idle = Clock::now() - log_written_.load() >= kLogIdleAfter;
  return is_idle ? 0 : std::max(sleep_[static_cast<std::size_t>(work)].load(), 0);
}

void TablePacer::pause(Work work) const {
  thread_local Clock::time_point resumed;
  const auto now = Clock::now();
  if (now - resumed < kBulkStep) {
    return;
  }
  if (const int multiple = sleep_of(work); multiple > 0) {
    std::this_thread::sleep_for(multiple *
                                std::min<Clock::duration>(now - resumed, kLongestBulkStep));
  }
  resumed = Clock::now();
}

}  // namespace kvorum::store
