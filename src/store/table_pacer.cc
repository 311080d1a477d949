#include "store/table_pacer.h"

#include <algorithm>
#include <thread>

namespace kvorum::store {
namespace {

constexpr std::chrono::microseconds kBulkStep(150);
constexpr std::chrono::microseconds kLongestBulkStep(1000);  // the rest was spent waiting
constexpr std::chrono::milliseconds kLogIdleAfter(100);

}  // namespace

void TablePacer::pause(Work work) const {
  thread_local Clock::time_point resumed;
  const auto now = Clock::now();
  if (now - resumed < kBulkStep) {
    return;
  }
  const int multiple = sleep_[static_cast<std::size_t>(work)];
  if (multiple > 0 && now - log_written_.load() < kLogIdleAfter) {
    std::this_thread::sleep_for(multiple *
                                std::min<Clock::duration>(now - resumed, kLongestBulkStep));
  }
  resumed = Clock::now();
}

}  // namespace kvorum::store
