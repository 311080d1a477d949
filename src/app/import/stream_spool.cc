#include "app/import/stream_spool.h"

#include <algorithm>
#include <utility>

namespace kvorum::app::importer {
namespace {

constexpr std::uint64_t kSpoolReadBytes = std::uint64_t{1} << 20;
constexpr auto kSpoolWait = 100ms;
constexpr auto kAcknowledgeInterval = 100ms;

}  // namespace

StreamSpool::StreamSpool(ReplicaLink link, TempFile file)
    : link_(std::move(link)),
      file_(std::move(file)),
      first_(link_.snapshot_offset()),
      read_(first_),
      received_(first_),
      applied_(0),
      thread_([this](const std::stop_token& stop) {
        if (auto received = receive_all(stop); !received) {
          const std::lock_guard lock(mutex_);
          error_ = std::move(received.error());
        }
      }) {}

Result<void> StreamSpool::receive_all(const std::stop_token& stop) {
  std::chrono::steady_clock::time_point acknowledged_at;
  while (!stop.stop_requested()) {
    const auto bytes = link_.receive();
    if (auto stored = bytes.and_then([this](ByteView some) { return file_.append(some); });
        !stored) {
      return stored;
    }
    std::unique_lock lock(mutex_);
    received_ += bytes->size();
    const auto applied = applied_;
    lock.unlock();
    arrived_.notify_one();
    if (const auto now = std::chrono::steady_clock::now();
        now - acknowledged_at >= kAcknowledgeInterval) {
      acknowledged_at = now;
      link_.acknowledge(applied).has_value();  // receive() reports a failure, after the last bytes
    }
  }
  return {};
}

Result<Bytes> StreamSpool::read() {
  std::unique_lock lock(mutex_);
  arrived_.wait_for(lock, kSpoolWait, [this] { return received_ > read_; });
  if (received_ == read_ && error_) {
    return tl::unexpected(*error_);
  }
  const auto count = std::min(received_ - read_, kSpoolReadBytes);
  lock.unlock();
  return file_.consume(std::exchange(read_, read_ + count) - first_, count);
}

std::uint64_t StreamSpool::received_offset() const {
  const std::lock_guard lock(mutex_);
  return received_;
}

void StreamSpool::set_applied_offset(std::uint64_t offset) {
  const std::lock_guard lock(mutex_);
  applied_ = offset;
}

}  // namespace kvorum::app::importer
