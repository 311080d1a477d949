#include "store/file_shrinker.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

namespace kvorum::store {
namespace {

constexpr std::chrono::milliseconds kShrinkPeriod(20);
constexpr std::int64_t kMinShrinkBytes = std::int64_t{512} << 10;
constexpr std::int64_t kShrinkSteps = 250;  // for all waiting files, so that it keeps up

}  // namespace

FileShrinker::~FileShrinker() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) {
    thread_.join();
  }
}

void FileShrinker::add(int descriptor) {
  struct stat file = {};
  if (::fstat(descriptor, &file) != 0 || file.st_nlink > 0 || file.st_size <= kMinShrinkBytes ||
      pacer_.sleep_of(TablePacer::Work::kDeletion) == 0) {
    ::close(descriptor);
    return;
  }
  std::unique_lock lock(mutex_);
  // Half of the places stay free for threads that cannot wait.
  freed_.wait(lock, [this] { return !may_wait_ || files_.size() < max_files_ / 2; });
  if (files_.size() >= max_files_) {
    lock.unlock();
    ::close(descriptor);
    return;
  }
  files_.push_back({descriptor, file.st_size});
  bytes_ += file.st_size;
  step_ = std::max(kMinShrinkBytes, bytes_ / kShrinkSteps);
  if (!thread_.joinable()) {
    thread_ = std::thread([this] { work(); });
  }
  wake_.notify_one();
}

void FileShrinker::work() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this] { return stop_ || !files_.empty(); });
    if (files_.empty()) {
      return;
    }
    const bool paced = !stop_ && pacer_.sleep_of(TablePacer::Work::kDeletion) > 0;
    const auto freed = std::min(paced ? step_ : bytes_, files_.front().bytes);
    bytes_ -= freed;
    files_.front().bytes -= freed;
    const auto file = files_.front();
    if (file.bytes == 0) {
      files_.pop_front();
      freed_.notify_all();
    }
    lock.unlock();
    // After a failed truncation, closing frees the space.
    [[maybe_unused]] const int ignored =
        file.bytes == 0 ? ::close(file.descriptor) : ::ftruncate(file.descriptor, file.bytes);
    lock.lock();
    if (paced) {
      wake_.wait_for(lock, kShrinkPeriod, [this] { return stop_; });
    }
  }
}

}  // namespace kvorum::store
